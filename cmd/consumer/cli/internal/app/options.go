package app

import (
	"context"
	"io"
	"os"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// Options has the fields of cli.Options, which documents them.
type Options struct {
	Name       string
	Handlers   func(*consumer.Worker)
	Alongside  func(context.Context, *consumer.Client) error
	Registry   *core.Registry
	Transports []transport.Transport
	Formats    []format.Format
	Databases  []database.Driver
	Hooks      processes.Hooks
	Version    string
}

// Process has the fields of cli.Process, which documents them.
type Process struct {
	Args           []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Env            []string
	Signals        <-chan os.Signal
}
