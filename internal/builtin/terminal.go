package builtin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

const (
	// foregroundVariable tells a library that a person may be stepping through the job.
	foregroundVariable = "CONSUMER_FOREGROUND=1"
	// bootHintAfter is how long a worker may take to load before the user gets a hint.
	bootHintAfter = 5 * time.Second
)

// Terminal creates handlers whose child process uses the caller's terminal, so that a debugger
// works. The child stays in the caller's process group, which may read the terminal.
type Terminal struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// JobOnStdin sends a worker its job on stdin, for workers that do not use descriptors 3 and 4.
	JobOnStdin bool
	Logger     *slog.Logger
}

// Exec is like [Commands.Exec], and also shows the command's output. Stdin has the envelope.
func (t Terminal) Exec(command ...string) core.Handler {
	return execHandler(command, func(cmd *exec.Cmd) (terminated bool, err error) {
		cmd.Stdout = io.MultiWriter(t.Stdout, cmd.Stdout)
		cmd.Stderr = io.MultiWriter(t.Stderr, cmd.Stderr)
		err = startInForeground(cmd)
		if err == nil {
			_ = cmd.Wait() // ProcessState has the details
		}
		return false, err
	})
}

// Worker returns a handler that starts a resident worker for each job, and stops it afterwards.
// It offers only version 2 of the worker protocol (docs/reference/protocol.md), which has no concurrent jobs,
// bulk calls or cancellation. A library then runs the job as plainly as it can.
func (t Terminal) Worker(command ...string) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		job, err := describe(ctx, job)
		if err != nil {
			return err
		}
		running, stop := context.WithCancel(ctx)
		defer stop()
		cmd := exec.CommandContext(running, command[0], command[1:]...)
		cmd.Env = append(os.Environ(), checkpointsVariable)
		cmd.Stdin = t.Stdin
		cmd.Stdout = t.Stdout
		cmd.Stderr = t.Stderr

		only := task{jobs: []taskJob{{Job: job, ctx: ctx}}}
		call := &foregroundCall{ctx: ctx, jobID: job.ID, envelope: only.line(0), stop: stop}
		if t.JobOnStdin || !hasProtocolPipes {
			err = call.overStdin(cmd)
		} else {
			call.bootHint = time.AfterFunc(bootHintAfter, func() {
				t.Logger.Info("worker.starting", "hint", "a worker that reads its jobs from stdin needs --job-on-stdin")
			})
			defer call.bootHint.Stop()
			err = call.overPipes(cmd)
		}
		switch {
		case err != nil:
			return jobresult.Retry(fmt.Errorf("worker did not start: %w", err))
		case !call.replied:
			return jobresult.Retry(fmt.Errorf("worker exited without a reply: %s", cmd.ProcessState))
		}
		return call.result
	}
}

func startInForeground(cmd *exec.Cmd) error {
	cmd.Env = append(cmd.Env, foregroundVariable)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = KillAfter
	return cmd.Start()
}

// foregroundCall is the only job of a worker. One goroutine calls onLine, and the results are
// read after it has ended.
type foregroundCall struct {
	ctx      context.Context
	jobID    string
	envelope []byte
	stop     context.CancelFunc // terminates the worker
	bootHint *time.Timer        // nil over stdin
	input    io.Closer          // nil over stdin, which ends after the job

	replied bool
	result  error
	saveErr error // why the first invalid checkpoint was refused
}

func (c *foregroundCall) overStdin(cmd *exec.Cmd) error {
	// The worker's messages share stdout with the application's output. A tagged line has the member consumerProtocol.
	// After the first such line, only tagged lines are messages.
	hasSeenTag := false
	replies := &scanner{emit: func(l *line) {
		hasSeenTag = hasSeenTag || l.tagged
		if l.tagged || !hasSeenTag {
			c.onLine(l)
		}
	}}
	cmd.Stdin = bytes.NewReader(c.envelope)
	cmd.Stdout = io.MultiWriter(cmd.Stdout, replies)
	err := startInForeground(cmd)
	if err != nil {
		return err
	}
	_ = cmd.Wait() // ProcessState has the details
	replies.flush()
	return nil
}

func (c *foregroundCall) overPipes(cmd *exec.Cmd) error {
	var jobs inputPipe
	var replies outputPipe
	replies.lines.emit = c.onLine
	var writer sync.WaitGroup
	defer writer.Wait()
	defer jobs.close()
	defer replies.close()

	err := jobs.open()
	if err != nil {
		return err
	}
	c.input = jobs.write
	err = errors.Join(replies.open(), passProtocolPipes(cmd, &jobs, &replies))
	if err == nil {
		err = startInForeground(cmd)
	}
	if err != nil {
		return err
	}
	writer.Go(func() {
		_, _ = jobs.write.Write(c.envelope) // fails only if the worker exits first
	})
	_ = cmd.Wait() // ProcessState has the details
	return nil
}

// onLine handles a line from the worker. It acts on three kinds, and a report can share a line with another kind:
//
//   - A report has progress or log text.
//   - A checkpoint has the job's id and a checkpoint, but no status.
//   - The reply is a complete object with the job's id and a status. It ends the call.
//
// It ignores the lines after the reply, those of other jobs, and log records that resemble a SUCCESS reply.
func (c *foregroundCall) onLine(l *line) {
	if c.bootHint != nil {
		c.bootHint.Stop()
	}
	isForOtherJob := l.jobID != "" && l.jobID != c.jobID
	if c.replied || l.logsSuccess() || isForOtherJob {
		return
	}
	l.report(c.ctx)
	isCheckpoint := l.jobID != "" && l.hasCheckpoint && !l.hasStatus
	if isCheckpoint {
		// In version 2 of the protocol, the host does not answer a checkpoint. So an invalid one ends the job at its reply.
		c.saveErr = cmp.Or(c.saveErr, l.save(c.ctx))
	}
	isReply := l.jobID != "" && l.isObject && l.hasStatus
	if !isReply {
		return
	}
	l.reportResult(c.ctx)
	c.result = cmp.Or(c.saveErr, l.endWith(c.ctx, l.outcome("worker")))
	c.replied = true
	if c.input != nil {
		_ = c.input.Close() // asks the worker to exit
	}
	time.AfterFunc(KillAfter, c.stop)
}
