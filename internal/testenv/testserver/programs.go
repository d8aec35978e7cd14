package testserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// startLimit bounds the wait for a server's first response. It allows for several servers starting
// at once on a small machine.
const startLimit = 4 * time.Minute

// Programs runs the programs of one server.
type Programs struct {
	Image Image    // "" = local programs
	Env   []string // the server's own settings, NAME=value
	Log   string   // the file that collects their output
	// OwnSession gives each local program a session. Linux divides the CPU between sessions before it
	// divides it between their threads, so busy tests cannot starve the server.
	OwnSession bool
}

// Start runs args and appends the output to the log.
func (p Programs) Start(args ...string) (*Process, error) {
	file, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return p.start(file, args)
}

func (p Programs) start(out io.Writer, args []string) (*Process, error) {
	if p.Image != "" {
		return p.Image.start(out, p.Env, args)
	}
	return p.startGroup(out, args)
}

// Output runs args to completion and returns the output.
func (p Programs) Output(args ...string) (string, error) {
	var out bytes.Buffer
	process, err := p.start(&out, args)
	if err != nil {
		return "", err
	}
	<-process.Ended()
	process.Kill() // remaining children
	if !process.cmd.ProcessState.Success() {
		err = fmt.Errorf("%s: %s: %s", strings.Join(args, " "), process.cmd.ProcessState, &out)
	}
	return strings.TrimSpace(out.String()), err
}

// Await polls until ready returns nil, the process exits or startLimit passes. Errors start with
// name and end with the log's tail.
func (p Programs) Await(process *Process, name string, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), startLimit)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-process.Ended():
			return fmt.Errorf("%s ended: %s", name, p.Tail())
		case <-ctx.Done():
			return fmt.Errorf("no response from %s within %s: %w: %s", name, startLimit, err, p.Tail())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Tail returns the end of the log.
func (p Programs) Tail() string {
	text, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}

// inherited returns this process's environment without the variables that share a prefix, such as
// RABBITMQ_, with one in own. They would configure another server of the same kind.
func inherited(own []string) []string {
	prefix := func(entry string) string {
		name, _, _ := strings.Cut(entry, "=")
		first, _, _ := strings.Cut(name, "_")
		return first
	}
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return slices.ContainsFunc(own, func(mine string) bool { return prefix(mine) == prefix(entry) })
	})
}
