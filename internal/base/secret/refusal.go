package secret

import (
	"errors"
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/tlsdial"
)

type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

// Refused marks a server's answer to a login for IsRefused, and keeps its text. Those of PostgreSQL and Redis
// need no mark, because the stores get them straight from the client libraries.
func Refused(err error) error { return refusedError{err} }

type deniedError struct{ error }

func (e deniedError) Unwrap() error { return e.error }

// Denied is Refused for IsDenied.
func Denied(err error) error { return deniedError{err} }

// sqlError is an error of PostgreSQL.
type sqlError interface {
	error
	SQLState() string
}

// redisError is an error reply of Redis.
type redisError interface {
	error
	RedisError()
}

// redisRefusal includes the reply to a long command before a login.
var redisRefusal = regexp.MustCompile("NOAUTH|WRONGPASS|unauthenticated")

// poolerRefusal matches the refusals of PgBouncer, which gives all its errors one code.
var poolerRefusal = regexp.MustCompile("no such user|authentication failed")

// redisDenial matches the replies of Redis versions to a command or key that the ACL lacks.
var redisDenial = regexp.MustCompile(`NOPERM|ACL failure|The user executing the script can't`)

// IsRefused reports whether a password or a certificate was not accepted. At start that is a mistake in the
// config. Later it is an outage, because a file may lag behind its server.
func IsRefused(err error) bool {
	if answer, ok := errors.AsType[sqlError](err); ok {
		isInvalidAuthorization := strings.HasPrefix(answer.SQLState(), "28")
		return isInvalidAuthorization || (answer.SQLState() == "08P01" && poolerRefusal.MatchString(answer.Error()))
	}
	if _, ok := errors.AsType[redisError](err); ok {
		return redisRefusal.MatchString(err.Error())
	}
	_, isMarked := errors.AsType[refusedError](err)
	return isMarked || tlsdial.Remedy(err, "") != ""
}

// IsDenied reports whether a user lacks a permission. A user that was revoked while its connection stayed open
// gets the same answer.
func IsDenied(err error) bool {
	if _, isMarked := errors.AsType[deniedError](err); isMarked {
		return true
	}
	if answer, ok := errors.AsType[sqlError](err); ok {
		return answer.SQLState() == "42501" // insufficient_privilege
	}
	_, isReply := errors.AsType[redisError](err)
	return isReply && redisDenial.MatchString(err.Error())
}

// LocksOut reports whether a server has refused a login or denied a permission.
func LocksOut(err error) bool { return IsRefused(err) || IsDenied(err) }
