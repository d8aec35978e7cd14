package testserver

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// startLimit bounds the wait for a server's first answer; several start at once on
// a small machine.
const startLimit = 4 * time.Minute

// Programs runs the programs of one server.
type Programs struct {
	Image Image    // in whose containers they run
	Env   []string // the server's own settings, NAME=value
	Log   string   // the file that collects what they print
}

// Start runs args; what they print is appended to the log.
func (p Programs) Start(args ...string) (*Process, error) {
	file, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return p.Image.start(file, p.Env, args)
}

// Output runs args to their end and returns what they print.
func (p Programs) Output(args ...string) (string, error) {
	var out bytes.Buffer
	process, err := p.Image.start(&out, p.Env, args)
	if err != nil {
		return "", err
	}
	<-process.Ended()
	process.Kill() // what is left of it
	if !process.cmd.ProcessState.Success() {
		err = fmt.Errorf("%s: %s: %s", strings.Join(args, " "), process.cmd.ProcessState, &out)
	}
	return strings.TrimSpace(out.String()), err
}

// Await polls until ready says nil, the process ends or time is up; what is the
// process's name in errors, which end with the log's tail.
func (p Programs) Await(process *Process, what string, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), startLimit)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-process.Ended():
			return fmt.Errorf("%s ended: %s", what, p.Tail())
		case <-ctx.Done():
			return fmt.Errorf("no answer of %s within %s: %w: %s", what, startLimit, err, p.Tail())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Tail is the end of what was printed.
func (p Programs) Tail() string {
	text, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}

// inherited is this process's environment without settings of other servers of the
// kind: those whose names begin with the same word as one of own.
func inherited(own []string) []string {
	word := func(entry string) string {
		name, _, _ := strings.Cut(entry, "=")
		first, _, _ := strings.Cut(name, "_")
		return first
	}
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return slices.ContainsFunc(own, func(mine string) bool { return word(mine) == word(entry) })
	})
}
