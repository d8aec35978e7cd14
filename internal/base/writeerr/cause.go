// Package writeerr classifies failed writes by their cause, and keeps the recent failures of one OS process.
package writeerr

import (
	"cmp"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// Cause says why a write has failed. Reports store these values.
type Cause string

// The causes.
const (
	Unknown     Cause = "unknown"
	Unreachable Cause = "unreachable"
	Denied      Cause = "denied" // The login is refused.
	Full        Cause = "full"
	// DiskFull differs from Full in that the writes which fit into allocated space still succeed.
	DiskFull  Cause = "disk_full"
	ReadOnly  Cause = "read_only"
	NoStandby Cause = "no_standby" // Commits wait for a synchronous standby.
	Refused   Cause = "refused"    // The server has answered with any other error.
	// NoConnections means that the server has reached a limit of connections.
	NoConnections Cause = "no_connections"
	// PartlyDelivered means that the queue of one subscriber refuses an event, which the others have.
	PartlyDelivered Cause = "partly_delivered"
	// Lost means that data is gone. A later success does not bring it back.
	Lost Cause = "lost"
)

// RefusesWrites reports whether the server answers reads, but stores nothing new.
func (c Cause) RefusesWrites() bool { return c == Full || c == DiskFull || c == ReadOnly }

type markedError struct {
	error
	cause Cause
}

func (e markedError) Unwrap() error { return e.error }

// Mark attaches a cause to an error that has no error code. The error's text stays the same.
func Mark(cause Cause, err error) error { return markedError{error: err, cause: cause} }

type sqlError interface {
	error
	SQLState() string
}

type redisError interface {
	error
	RedisError()
}

// byCode maps the SQLSTATEs of PostgreSQL and the error codes of Redis to causes.
var byCode = map[string]Cause{"53100": DiskFull, "53300": NoConnections, "25006": ReadOnly, "OOM": Full, "MISCONF": Full, "READONLY": ReadOnly}

// MaxClientsReply starts the error of a Redis that has reached maxclients, which has no code of its own.
const MaxClientsReply = "ERR max number of clients"

// CauseOf classifies an error by its type and code.
func CauseOf(err error) Cause {
	if marked, ok := errors.AsType[markedError](err); ok {
		return marked.cause
	}
	if secret.IsRefused(err) {
		return Denied
	}
	if reply, ok := errors.AsType[sqlError](err); ok {
		return cmp.Or(byCode[reply.SQLState()], Refused)
	}
	if reply, ok := errors.AsType[redisError](err); ok {
		return causeOfReply(reply.Error())
	}
	_, isNetwork := errors.AsType[net.Error](err)
	if isNetwork || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return Unreachable
	}
	return Unknown
}

// causeOfReply classifies a Redis error by the code at its start, as in "OOM command not allowed". If a command in a
// script fails, Redis 6 puts the code after a dash instead, as in "ERR Error running script: -OOM command not allowed".
func causeOfReply(reply string) Cause {
	if strings.HasPrefix(reply, MaxClientsReply) {
		return NoConnections
	}
	_, quoted, _ := strings.Cut(reply, ": -")
	code, _, _ := strings.Cut(reply, " ")
	quotedCode, _, _ := strings.Cut(quoted, " ")
	return cmp.Or(byCode[code], byCode[quotedCode], Refused)
}
