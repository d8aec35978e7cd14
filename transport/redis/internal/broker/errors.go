package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/tlsdial"
	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// IsReply reports whether err is an error reply of the server. After any other error, the
// command may or may not have run.
func IsReply(err error) bool {
	_, ok := errors.AsType[goredis.Error](err)
	return ok
}

// unsentError is that of commands which have got no connection.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// HadNoEffect reports whether a failed command has certainly written nothing. A script can fail after its first write,
// but a server that is full or read-only stops it there.
func HadNoEffect(err error) bool {
	if _, isOnMaster := errors.AsType[*ReplicationError](err); isOnMaster {
		return false
	}
	if IsReply(err) {
		return !strings.Contains(err.Error(), "user_script") || writeerr.CauseOf(err).RefusesWrites()
	}
	_, isUnsent := errors.AsType[unsentError](err)
	network, isOfNetwork := errors.AsType[*net.OpError](err)
	return isUnsent || (isOfNetwork && network.Op == "dial")
}

// IsUnavailableCommand reports whether the server does not have a command or denies it.
func IsUnavailableCommand(err error) bool {
	return IsReply(err) && unavailableCommand.MatchString(err.Error())
}

var (
	unavailableCommand = regexp.MustCompile(`(?i)^NOPERM|unknown (sub)?command|unsupported|not (supported|allowed|available)`)
	authFailure        = regexp.MustCompile("NOAUTH|WRONGPASS|NOPERM")
)

// Wrap adds the operation, the server and any known fix to err, which may be nil.
func (p *Pool) Wrap(op string, err error) error {
	switch _, unreplicated := errors.AsType[*ReplicationError](err); {
	case err == nil:
		return nil
	case unreplicated:
		return fmt.Errorf("%s: redis at %s: %w", op, p.Endpoint, err)
	case errors.Is(err, context.Canceled):
		// The caller has given up, so the error does not blame the server.
		return fmt.Errorf("%s: %w", op, err)
	case !IsReply(err):
		return fmt.Errorf("%s: redis at %s cannot be reached: %w", op, p.Endpoint, err)
	}
	fix, down := transientReply(err)
	if secret.IsDenied(err) {
		fix = "; " + deniedFix
	}
	err = fmt.Errorf("%s: redis at %s answered: %w%s", op, p.Endpoint, err, fix)
	if down {
		return &unavailableError{err}
	}
	return err
}

// WrapSetup is Wrap followed by AsSetup. A running source uses only Wrap and keeps
// retrying, because an ACL or a certificate may be in the middle of a change.
func (p *Pool) WrapSetup(op string, err error) error { return p.AsSetup(p.Wrap(op, err)) }

// AsSetup converts err to a *core.SetupError if retrying cannot help.
func (p *Pool) AsSetup(err error) error {
	fix := p.setupFix(err)
	if fix == "" {
		return err
	}
	cause := strings.TrimSuffix(err.Error(), "; "+fix) // Wrap has added that of a denial.
	return &core.SetupError{Sentence: strings.TrimSuffix(cause, ".") + "; " + fix, Err: err}
}

// transientReply looks up an error reply that reports a temporary state of the server.
// down means that reads fail too.
func transientReply(err error) (fix string, down bool) {
	for _, r := range [...]struct {
		prefix, fix string
		down        bool
	}{
		{"OOM ", "; raise its maxmemory, or delete keys", false},
		{"MISCONF ", "; make room on its disk; its log says why it cannot save", false},
		{"BUSY ", "; wait for the running script, or end it with SCRIPT KILL", true},
		{"LOADING ", "; wait until it has loaded its data", true},
		{writeerr.MaxClientsReply, "; raise its maxclients, or close connections", true},
		{"CLUSTERDOWN ", "", true},
		{"MASTERDOWN ", "", true},
		{"TRYAGAIN ", "", true},
	} {
		if strings.HasPrefix(err.Error(), r.prefix) {
			return r.fix, r.down
		}
	}
	return "", false
}

// isDown reports whether err means that the server is unreachable or rejects all commands.
func isDown(err error) bool {
	if !IsReply(err) {
		return err != nil
	}
	_, down := transientReply(err)
	return down || secret.IsRefused(err)
}

// unavailableError matches core.ErrUnavailable and keeps the server's message.
type unavailableError struct{ error }

func (e *unavailableError) Unwrap() error        { return e.error }
func (e *unavailableError) Is(target error) bool { return target == core.ErrUnavailable }

// MissingCommandFix is the advice for a server that lacks a required command.
const MissingCommandFix = "use Redis 6.2 or newer and do not rename or disable the command"

// deniedFix is the advice for a denial. Inside a script, Redis 7.0 names neither the command nor the key.
const deniedFix = "give the redis user of this URL the ACL of its role, which docs/reference/redis.md lists"

// setupFix returns the fix for a configuration error, and "" for any other error.
func (p *Pool) setupFix(err error) string {
	has := func(text string) bool { return strings.Contains(err.Error(), text) }
	switch {
	case err == nil:
		return ""
	case errors.Is(err, errUnknownMaster):
		return "correct master= in the URL"
	case !IsReply(err):
		return tlsdial.Remedy(err, "redis://")
	case p.Endpoint.Mode == Standalone && has("MOVED "):
		return "write redis+cluster:// for a Cluster"
	case has("all sentinels specified in configuration are unreachable") && authFailure.MatchString(err.Error()):
		return "correct sentinel_username= and sentinel_password= in the URL, or that user's ACL"
	case has("NOAUTH"), has("unauthenticated"): // the latter is the reply to a long command before AUTH
		return "put user and password into the URL"
	case has("WRONGPASS"):
		return "correct user and password in the URL or password_command"
	case has("NOPERM"), has("The user executing the script can't"), has("ACL failure in script"):
		return deniedFix
	case has("DB index is out of range"):
		return "end the URL in the number of a database that the server has"
	case has(clusterDisabled):
		return "write redis:// for a standalone server"
	case has("unknown command"), has("Unknown Redis command"), has("Unknown command called"):
		return MissingCommandFix
	}
	return ""
}
