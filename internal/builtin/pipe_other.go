//go:build !unix

package builtin

import (
	"errors"
	"os/exec"
	"sync"
)

// isDrained cannot inspect a pipe on this platform, so a worker counts as booted once started.
func (*inputPipe) isDrained() bool { return true }

// writeSome writes nothing, because this platform cannot do so without blocking.
func (*inputPipe) writeSome([]byte) int { return 0 }

// outputPipe leaves the reading to package exec.
type outputPipe struct {
	mu    sync.Mutex
	lines scanner
}

func (p *outputPipe) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lines.Write(data)
}

func (*outputPipe) open() error { return nil }

// catchUp and flush do nothing, because this platform cannot read a pipe without blocking.
func (*outputPipe) catchUp() {}

func (*outputPipe) flush() {}

func (p *outputPipe) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines.flush()
}

// connect sets the command's output. This platform cannot pass further descriptors.
func (w *worker) connect(cmd *exec.Cmd) error {
	cmd.Stdout = &w.stdout
	cmd.Stderr = &w.stderr
	return nil
}

const hasProtocolPipes = false

func passProtocolPipes(*exec.Cmd, *inputPipe, *outputPipe) error { return errors.ErrUnsupported }
