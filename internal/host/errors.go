package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// Classes of errors that callers map to exit codes and HTTP statuses.
var (
	// ErrUnknownProcess means that the config has no process of that name.
	ErrUnknownProcess = errors.New("unknown process")
	// ErrInvalid means that the request itself is wrong. Nothing was changed.
	ErrInvalid = errors.New("invalid request")
	// ErrEmbedded means that the transport is an embedded broker inside another program.
	ErrEmbedded = errors.New("transport is embedded")
)

// classError belongs to a class without repeating the class in its text.
type classError struct{ class, err error }

func (e *classError) Error() string   { return e.err.Error() }
func (e *classError) Unwrap() []error { return []error{e.class, e.err} }

// Errorf formats an error that wraps class without naming it.
func Errorf(class error, format string, args ...any) error {
	return &classError{class, fmt.Errorf(format, args...)}
}

// IsUnreachable reports whether err means that a broker could not be reached.
func IsUnreachable(err error) bool {
	if setuperr.Is(err) {
		return false
	}
	if _, ok := errors.AsType[net.Error](err); ok {
		return true
	}
	return errors.Is(err, core.ErrUnavailable) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed) || errors.Is(err, context.DeadlineExceeded)
}

// KnownProcesses names the processes of cfg, for the end of an error message.
func KnownProcesses(cfg *config.Config) string {
	if len(cfg.Processes) == 0 {
		return strings.TrimSpace(cfg.Path + " defines none")
	}
	return "the processes are " + strings.Join(names(cfg.Processes), ", ")
}

func names(all []*config.Process) []string {
	return slicex.Map(all, func(process *config.Process) string { return process.Name })
}

// Masked returns the text of err without passwords.
func Masked(err error) string { return mask.URL(err.Error()) }
