package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// logHandler is the config of a host that gets no jobs.
const logHandler = `handlers: {"*": {log: {}}}`

// runningHost is the stock binary in an OS process of its own.
type runningHost struct {
	cmd    *exec.Cmd
	dir    string
	admin  string // host:port
	output bytes.Buffer
	exited chan struct{}
}

// startHost runs that many processes, each on its own queue. The config ends with more.
func startHost(addr string, processes int, more string) (*runningHost, error) {
	admin, _, err := freePort()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "bench-host-*")
	if err != nil {
		return nil, err
	}
	h := &runningHost{dir: dir, admin: admin, exited: make(chan struct{})}
	h.cmd = exec.Command(binaryOf(addr), "run", "--all")
	h.cmd.Dir = dir
	h.cmd.Stdout = &h.output
	h.cmd.Stderr = &h.output
	config := idleConfig(urlOf(addr), admin, processes) + more
	if err := os.WriteFile(filepath.Join(dir, "consumer.yaml"), []byte(config), 0o600); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	if err := h.cmd.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	go func() {
		defer close(h.exited)
		h.cmd.Wait() // stop reads the outcome from ProcessState
	}()
	return h, nil
}

func idleConfig(url, admin string, processes int) string {
	var config strings.Builder
	fmt.Fprintf(&config, "transports:\n  broker: {url: %q}\nadmin: {listen: %q}\n", url, admin)
	config.WriteString("processes:\n")
	for i := range processes {
		fmt.Fprintf(&config, "  %s: {transport: broker, queue: %[1]s}\n", hostQueue(i))
	}
	return config.String()
}

func hostQueue(process int) string { return fmt.Sprintf("queue-%d", process) }

// awaitReady polls /readyz. The interval grows with the wait, which limits both the load and the error to a small share.
func (h *runningHost) awaitReady(ctx context.Context) error {
	begin := time.Now()
	for !h.ready(ctx) {
		select {
		case <-h.exited:
			return errors.New("the host exited before it was ready")
		case <-ctx.Done():
			return fmt.Errorf("the host is not ready: %w", ctx.Err())
		case <-time.After(2*time.Millisecond + time.Since(begin)/50):
		}
	}
	return nil
}

func (h *runningHost) ready(ctx context.Context) bool { return h.answers(ctx, "/readyz") }

func (h *runningHost) answers(ctx context.Context, path string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.admin+path, nil)
	if err != nil {
		return false
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// stop ends the host. If cause is an error or the host fails, the result has the end of its output.
func (h *runningHost) stop(cause error) error {
	const patience, shownBytes = time.Minute, 4096
	h.cmd.Process.Signal(syscall.SIGTERM) // fails only if it has exited
	kill := time.AfterFunc(patience, func() { h.cmd.Process.Kill() })
	<-h.exited
	kill.Stop()
	if !h.cmd.ProcessState.Success() {
		cause = errors.Join(cause, fmt.Errorf("the host ended with %s", h.cmd.ProcessState))
	}
	if cause != nil {
		output := h.output.Bytes()
		cause = fmt.Errorf("%w\n%s", cause, output[max(0, len(output)-shownBytes):])
	}
	return errors.Join(cause, os.RemoveAll(h.dir))
}
