// Command host is a larger program that has a worker inside: it runs the command
// line of its arguments, prints "worker ended: CODE" and goes on until a signal
// ends it. A line on stdin ends the worker.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

func main() {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		bufio.NewScanner(os.Stdin).Scan()
		stop()
	}()
	registry := core.NewRegistry()
	if err := registry.Handle("play.*", func(context.Context, *core.Job) error { return nil }); err != nil {
		panic(err)
	}
	code := cli.Execute(ctx, cli.Options{Name: "host", Transports: []transport.Transport{pgtransport.Transport()}, Registry: registry}, cli.Process{
		Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Env: os.Environ(),
	})
	fmt.Println("worker ended:", code)
	select {}
}
