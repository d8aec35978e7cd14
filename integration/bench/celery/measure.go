package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// contender is one way to run the jobs of a Redis list.
type contender struct {
	name     string
	script   string // publishes as many jobs as its argument says
	queue    string
	jobs     int
	commands [][]string
}

type bench struct {
	dir, python string
	env         []string
	redis       *redis.Client
}

// measure drains a backlog and returns jobs per second. The first fifth is the warm-up.
func (b bench) measure(ctx context.Context, c contender) (rate float64, err error) {
	err = b.redis.FlushAll(ctx).Err()
	if err != nil {
		return 0, err
	}
	_, err = output(b.command(ctx, b.python, c.script, strconv.Itoa(c.jobs)))
	if err != nil {
		return 0, err
	}
	running, cancel := context.WithCancelCause(ctx)
	ended := make(chan error, len(c.commands))
	for _, command := range c.commands {
		go func() {
			err := b.work(running, command)
			cancel(err)
			ended <- err
		}()
	}
	rate, err = b.timeDrain(running, c)
	cancel(nil)
	for range c.commands {
		err = errors.Join(err, <-ended)
	}
	return rate, err
}

// work runs a worker until ctx ends. It returns an error if the worker has logged one.
func (b bench) work(ctx context.Context, command []string) error {
	var log bytes.Buffer
	cmd := b.command(ctx, command[0], command[1:]...)
	cmd.Stdout = &log
	cmd.Stderr = &log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	err := cmd.Run()
	if !errors.Is(err, context.Canceled) {
		return fmt.Errorf("%s has failed: %w\n%.2000s", cmd, errors.Join(err, errors.New(cmd.ProcessState.String())), &log)
	}
	if strings.Contains(log.String(), "ERROR") || strings.Contains(log.String(), `"error":`) {
		return fmt.Errorf("jobs have failed in %s:\n%.2000s", cmd, &log)
	}
	return nil
}

func (b bench) timeDrain(ctx context.Context, c contender) (float64, error) {
	left, err := b.awaitLength(ctx, c.queue, int64(c.jobs)*4/5)
	if err != nil {
		return 0, err
	}
	begin := time.Now()
	_, err = b.awaitLength(ctx, c.queue, 0)
	return float64(left) / time.Since(begin).Seconds(), err
}

// awaitLength returns the queue's length once it is at most limit.
func (b bench) awaitLength(ctx context.Context, queue string, limit int64) (int64, error) {
	for {
		length, err := b.redis.LLen(ctx, queue).Result()
		if err != nil || length <= limit {
			return length, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (b bench) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = b.dir
	cmd.Env = b.env
	return cmd
}
