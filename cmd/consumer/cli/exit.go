package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// Exit codes of all commands.
const (
	ExitOK          = 0
	ExitFailed      = 1   // complete or partial failure
	ExitUsage       = 2   // invalid command line
	ExitUnreachable = 69  // a broker cannot be reached
	ExitConfig      = 78  // invalid config, or one that the broker does not support
	ExitInterrupted = 130 // a second SIGINT
	ExitQuit        = 131 // a second SIGQUIT
	ExitTerminated  = 143 // a second SIGTERM
)

// exitError attaches an exit code to an error. An error with empty text is not printed.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// usageErrorf returns an error with ExitUsage.
func usageErrorf(format string, args ...any) error {
	return &exitError{ExitUsage, fmt.Errorf(format, args...)}
}

// errReported is a failure that the command has already printed.
var errReported = errors.New("")

// errPipe is returned when stdout is a broken pipe. Like a program killed by SIGPIPE, the
// command exits silently with 141.
var errPipe = &exitError{128 + int(syscall.SIGPIPE), errReported}

// signalError is the cause of a context cancelled by a signal.
type signalError struct{ signal os.Signal }

func (e *signalError) Error() string { return "stopped by " + e.signal.String() }

func exitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if coded, ok := errors.AsType[*exitError](err); ok {
		return coded.code
	}
	if sig, ok := errors.AsType[*signalError](err); ok {
		switch sig.signal {
		case syscall.SIGTERM:
			return ExitTerminated
		case syscall.SIGQUIT:
			return ExitQuit
		}
		return ExitInterrupted
	}
	if errors.Is(err, host.ErrInvalid) || errors.Is(err, host.ErrUnknownProcess) || errors.Is(err, host.ErrEmbedded) {
		return ExitUsage
	}
	if core.IsSetup(err) {
		return ExitConfig
	}
	return ExitFailed
}

// interrupted gives a cancellation error the exit code of the signal that cancelled ctx.
func interrupted(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if err == nil || cause == nil || !errors.Is(err, context.Canceled) {
		return err
	}
	return &exitError{exitCode(cause), fmt.Errorf("%w: %w", cause, err)}
}

// brokerError gives err the exit code ExitUnreachable if a broker could not be reached.
func brokerError(err error) error {
	if err == nil || !host.IsUnreachable(err) {
		return err
	}
	return &exitError{ExitUnreachable, err}
}
