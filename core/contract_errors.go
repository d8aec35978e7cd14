package core

import (
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
)

var (
	// ErrStale is returned when the source has lost ownership of a delivery. The handler's
	// result is discarded.
	ErrStale = errors.New("delivery ownership was lost")
	// ErrDeadLettersFull is returned when the dead-letter queue has reached max_len and
	// on_full is stop. The job stays at the broker.
	ErrDeadLettersFull = errors.New("dead-letter list is full (max_len): replay or purge entries, or raise dead_letter.max_len")
	// ErrTooLarge is returned when the broker permanently rejects a message for its size.
	ErrTooLarge = errors.New("message is too large for the broker")
	// ErrUnavailable is returned when the broker is reachable but temporarily serves no
	// requests: it is starting, busy or without a leader. Retry later.
	ErrUnavailable = errors.New("the broker is unavailable")
	// ErrNotSent is returned for the valid jobs of a batch that contains an invalid one. No
	// job of that batch is published.
	ErrNotSent = errors.New("not sent: another job of the batch is invalid")
	// ErrClosed is returned by a closed publisher, source or driver.
	ErrClosed = errors.New("closed")
)

// NotStored marks the error of a message that a [PublishPort] has not sent, or that the broker has refused. NotStored of nil is nil.
func NotStored(err error) error {
	if err == nil || isNotStored(err) {
		return err
	}
	return fmt.Errorf("%w: %w", publisherr.ErrNotStored, err)
}

func isNotStored(err error) bool {
	return errors.Is(err, publisherr.ErrNotStored) || errors.Is(err, ErrTooLarge) || errors.Is(err, ErrNotSent)
}

// SetupError is a permanent error in configuration, topology or permissions. Its text is one
// sentence that names the fix. It stops only the affected process.
type SetupError struct {
	Sentence string
	// Key is the config key to change, such as "fair_by" or "DRIVER.lease", if there is one. With it, a
	// program without a config file names the Go field.
	Key string
	Err error // may be nil
}

func (e *SetupError) Error() string { return e.Sentence }

func (e *SetupError) Unwrap() error { return e.Err }

// Setupf returns a *SetupError with a formatted message.
func Setupf(format string, args ...any) error {
	return &SetupError{Sentence: fmt.Sprintf(format, args...)}
}

// SetupKeyf is [Setupf] for an error that a change of one config key resolves.
func SetupKeyf(key, format string, args ...any) error {
	return &SetupError{Sentence: fmt.Sprintf(format, args...), Key: key}
}
