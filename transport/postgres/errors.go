package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/tlsdial"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	codeLockTimeout     = pgsql.CodeLockTimeout
	codeUniqueViolation = "23505"
)

// wrap adds the operation and the server to err, which may be nil. A running source uses only wrap and
// keeps retrying, because a grant or a certificate may be in the middle of a change.
func (d *Driver) wrap(op string, err error) error {
	switch {
	case err == nil || core.IsSetup(err):
		return err
	case errors.Is(err, context.Canceled):
		// The caller has given up, so the error does not blame the server.
		return fmt.Errorf("%s: %w", op, err)
	}
	code := pgsql.Code(err)
	verb := "answered"
	if code == "" {
		verb = "cannot be reached"
	}
	// pgx puts each address that it has tried on a line of its own.
	cause := strings.Join(strings.Fields(err.Error()), " ")
	return &serverError{text: fmt.Sprintf("%s: postgres at %s %s: %s", op, d.address, verb, cause), cause: err, temporary: isTemporary(code)}
}

// wrapSetup is wrap that returns a *core.SetupError if retrying cannot help.
func (d *Driver) wrapSetup(op string, err error) error {
	wrapped := d.wrap(op, err)
	if err == nil || core.IsSetup(err) {
		return wrapped
	}
	if pgsql.NeedsOperator(err) {
		return &core.SetupError{Sentence: wrapped.Error(), Err: err}
	}
	// With sslmode=prefer, a failed handshake is followed by an attempt in plain text, which decides.
	remedy := tlsdial.Remedy(err, "sslmode=disable")
	if strings.Contains(err.Error(), "server refused TLS connection") {
		remedy = "turn on ssl at the server, or remove sslmode and the tls section"
	}
	if remedy != "" && !d.allowsPlainText() {
		return &core.SetupError{Sentence: wrapped.Error() + "; " + remedy, Err: err}
	}
	return wrapped
}

func (d *Driver) allowsPlainText() bool {
	config := d.work.Pool().Config().ConnConfig
	plain := config.TLSConfig == nil
	for _, fallback := range config.Fallbacks {
		plain = plain || fallback.TLSConfig == nil
	}
	return plain
}

// isTemporary reports whether an SQLSTATE, or its absence, means that the server cannot work now.
func isTemporary(code string) bool {
	if code == "" || code == pgsql.CodeReadOnly || code == codeLockTimeout {
		return true
	}
	switch code[:min(len(code), 2)] {
	case "08", // connection
		"40", // deadlock or serialization failure
		"53", // out of disk, memory or connections
		"57", // starting, stopping or timed out
		"58": // I/O
		return true
	}
	return false
}

// wasNotSent reports whether a failed transaction has certainly not reached the server.
func wasNotSent(err error) bool {
	_, refused := errors.AsType[*pgconn.ConnectError](err)
	return refused
}

// serverError is a failed call. It matches core.ErrUnavailable if it is temporary.
type serverError struct {
	text      string
	cause     error
	temporary bool
}

func (e *serverError) Error() string { return e.text }

func (e *serverError) Unwrap() error { return e.cause }

func (e *serverError) Is(target error) bool { return e.temporary && target == core.ErrUnavailable }
