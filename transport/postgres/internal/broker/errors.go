package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/tlsdial"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

const (
	CodeLockTimeout     = pgsql.CodeLockTimeout
	CodeUniqueViolation = "23505"
)

// Wrap adds the operation and the server to err, which may be nil. A running source uses only wrap and
// keeps retrying, because a grant or a certificate may be in the middle of a change.
func (db *Database) Wrap(op string, err error) error {
	switch {
	case err == nil || setuperr.Is(err):
		return err
	case errors.Is(err, context.Canceled):
		// The caller has given up, so the error does not blame the server.
		return fmt.Errorf("%s: %w", op, err)
	}
	code := pgsql.Code(err)
	verb := "answered"
	switch {
	case errors.Is(err, context.DeadlineExceeded) && !WasNotSent(err): // It may only be busy.
		verb = "has not answered in time"
	case code == "":
		verb = "cannot be reached"
	}
	// pgx puts each address that it has tried on a line of its own.
	cause := strings.Join(strings.Fields(err.Error()), " ")
	return &ServerError{Text: fmt.Sprintf("%s: postgres at %s %s: %s", op, db.Address, verb, cause), Cause: err, Temporary: isTemporary(code)}
}

// WrapSetup is wrap that returns a *core.SetupError if retrying cannot help.
func (db *Database) WrapSetup(op string, err error) error {
	wrapped := db.Wrap(op, err)
	if err == nil || setuperr.Is(err) {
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
	if remedy != "" && !db.AllowsPlainText() {
		return &core.SetupError{Sentence: wrapped.Error() + "; " + remedy, Err: err}
	}
	return wrapped
}

// AllowsPlainText reports whether a connection may do without TLS.
func (db *Database) AllowsPlainText() bool {
	config := db.Work.Pool().Config().ConnConfig
	plain := config.TLSConfig == nil
	for _, fallback := range config.Fallbacks {
		plain = plain || fallback.TLSConfig == nil
	}
	return plain
}

// isTemporary reports whether an SQLSTATE, or its absence, means that the server cannot work now.
func isTemporary(code string) bool {
	if code == "" || code == pgsql.CodeReadOnly || code == CodeLockTimeout {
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

// WasNotSent reports whether a failed transaction has certainly not reached the server.
func WasNotSent(err error) bool {
	_, refused := errors.AsType[*pgconn.ConnectError](err)
	return refused
}

// ServerError is a failed call. It matches core.ErrUnavailable if it is temporary.
type ServerError struct {
	Text      string
	Cause     error
	Temporary bool
}

func (e *ServerError) Error() string { return e.Text }

func (e *ServerError) Unwrap() error { return e.Cause }

// Is lets a temporary error count as an outage.
func (e *ServerError) Is(target error) bool { return e.Temporary && target == core.ErrUnavailable }

// ExplainInTx adds the likely cause to an error in an application's transaction.
func ExplainInTx(err error) error {
	const codeNoFunction = "42883"
	switch {
	case err == nil:
		return nil
	case slices.Contains([]string{pgsql.CodeNoTable, pgsql.CodeNoSchema, codeNoFunction}, pgsql.Code(err)):
		return fmt.Errorf("%w: begin the transaction in the database of the transport, and create its tables and functions with `consumer db migrate`, or in Go with the driver's Migrate", err)
	case strings.Contains(err.Error(), "no parameter $1"):
		return fmt.Errorf("%w: Exec dropped the arguments: pass the ORM's underlying *sql.Tx to postgres.Tx (in Bun, tx.Tx)", err)
	}
	return err
}
