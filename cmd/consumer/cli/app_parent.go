package cli

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	// fromParent is the value of --app-config with which an application starts the host as its child.
	fromParent = "-"
	// orphanGrace is the time in which a host stores its last outcomes after its application has ended.
	orphanGrace = 5 * time.Second
)

// parent is the application that has started this program. It writes each of its configs to stdin as
// one line, and keeps stdin open for as long as it lives.
type parent struct {
	lines  *bufio.Reader
	config atomic.Pointer[[]byte]
}

// readParentConfig returns the parent's latest config.
func (p *program) readParentConfig() ([]byte, error) {
	if p.parent == nil {
		p.parent = &parent{lines: bufio.NewReader(p.process.Stdin)}
		// The missing config is reported below.
		_ = p.parent.readConfig()
	}
	config := p.parent.config.Load()
	if config == nil {
		return nil, &exitError{ExitConfig, errors.New("read the application's config: stdin has no whole line with a JSON object")}
	}
	return *config, nil
}

func (p *parent) readConfig() error {
	for {
		line, err := p.lines.ReadBytes('\n')
		if err != nil {
			return err
		}
		if isJSONObject(string(line)) {
			p.config.Store(&line)
			return nil
		}
	}
}

// followParent reloads at each new config, and stops the host when its application has ended. It closes ended
// first, unless the host was stopping already. A read of stdin cannot be interrupted, so it may outlive the host.
func (h *hostRunner) followParent(ctx context.Context, ended chan<- struct{}, stop, abort func()) {
	// The application may have been the reader of the log, and the last outcomes must still be stored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	for h.program.parent.readConfig() == nil {
		h.requestReload()
	}
	if ctx.Err() == nil {
		close(ended)
		h.program.logger.Warn("application.ended")
	}
	stop()
	wait.Sleep(h.program.halt, orphanGrace)
	abort()
}
