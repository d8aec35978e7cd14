package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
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

// ExitUnchecked is the exit code of status if it found no problem, but could not check everything.
const ExitUnchecked = 3

// ExitError attaches an exit code to an error. An error with empty text is not printed.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

// UsageErrorf returns an error with ExitUsage.
func UsageErrorf(format string, args ...any) error {
	return &ExitError{ExitUsage, fmt.Errorf(format, args...)}
}

// ErrReported is a failure that the command has already printed.
var ErrReported = errors.New("")

// ErrPipe is returned when stdout is a broken pipe. Like a program killed by SIGPIPE, the
// command exits silently with 141.
var ErrPipe = &ExitError{128 + int(syscall.SIGPIPE), ErrReported}

// SignalError is the cause of a context cancelled by a signal.
type SignalError struct{ Signal os.Signal }

func (e *SignalError) Error() string { return "stopped by " + e.Signal.String() }

// ExitCode returns the code with which a command's error ends the program.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if coded, ok := errors.AsType[*ExitError](err); ok {
		return coded.Code
	}
	if sig, ok := errors.AsType[*SignalError](err); ok {
		switch sig.Signal {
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
	if setuperr.Is(err) {
		return ExitConfig
	}
	return ExitFailed
}

// Interrupted gives a cancellation error the exit code of the signal that cancelled ctx.
func Interrupted(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if err == nil || cause == nil || !errors.Is(err, context.Canceled) {
		return err
	}
	return &ExitError{ExitCode(cause), fmt.Errorf("%w: %w", cause, err)}
}

// BrokerError gives err the exit code ExitUnreachable if a broker could not be reached.
func BrokerError(err error) error {
	if err == nil || !host.IsUnreachable(err) {
		return err
	}
	return &ExitError{ExitUnreachable, err}
}

// StoreError is BrokerError that also gives a missing state store the exit code ExitConfig.
func StoreError(err error) error {
	if errors.Is(err, errors.ErrUnsupported) {
		return &ExitError{ExitConfig, err}
	}
	return BrokerError(err)
}
