package redis

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/tlsdial"
)

// failure wraps an error for people: what was done, at which server, and what it
// means where that is known. The server's address carries no password.
func (d *Driver) failure(doing string, err error) error {
	if err == nil {
		return nil
	}
	switch _, unconfirmed := errors.AsType[*unconfirmedError](err); {
	case unconfirmed:
		return fmt.Errorf("%s: redis at %s: %w", doing, d.endpoint, err)
	case errors.Is(err, context.Canceled): // we have ended it, and say nothing of the server
		return fmt.Errorf("%s: %w", doing, err)
	case isReply(err):
		state := stateOf(err)
		err = fmt.Errorf("%s: redis at %s answered: %w%s", doing, d.endpoint, err, state.fix)
		if state.everything {
			return &unavailableError{err}
		}
		return err
	}
	return fmt.Errorf("%s: redis at %s cannot be reached: %w", doing, d.endpoint, err)
}

// state is one in which the server refuses what it else does, until somebody or it
// itself ends that; the driver tries on meanwhile.
type state struct {
	prefix     string // of the answer
	fix        string // for people; "" = the answer says it
	everything bool   // reading is refused, too
}

// stateOf is what the server's answer says of its state; the zero state for any other
// error.
func stateOf(err error) state {
	if !isReply(err) {
		return state{}
	}
	for _, s := range [...]state{
		{prefix: "OOM ", fix: "; raise its maxmemory, or take keys off it"},
		{prefix: "MISCONF ", fix: "; make room on its disk; its log says why it cannot save"},
		{"BUSY ", "; wait for the script that it runs, or end it with SCRIPT KILL", true},
		{"LOADING ", "; wait until it has loaded its data", true},
		{"ERR max number of clients", "; raise its maxclients, or close connections", true},
		{prefix: "CLUSTERDOWN ", everything: true},
		{prefix: "MASTERDOWN ", everything: true},
		{prefix: "TRYAGAIN ", everything: true},
	} {
		if strings.HasPrefix(err.Error(), s.prefix) {
			return s
		}
	}
	return state{}
}

// unavailableError is a core.ErrUnavailable that keeps the server's words.
type unavailableError struct{ error }

func (e *unavailableError) Unwrap() error        { return e.error }
func (e *unavailableError) Is(target error) bool { return target == core.ErrUnavailable }

// isReply says whether err is the server's own answer. Anything else leaves open
// whether the server carried the call out.
func isReply(err error) bool {
	var reply goredis.Error
	return errors.As(err, &reply)
}

// isUnavailableCommand reports whether the server does not have a command or denies it.
func isUnavailableCommand(err error) bool {
	return isReply(err) && unavailableCommand.MatchString(err.Error())
}

var unavailableCommand = regexp.MustCompile(`(?i)^NOPERM|unknown (sub)?command|unsupported|not (supported|allowed|available)`)

// fault is failure for whoever can give up: a *core.SetupError where no retry can
// help. A source that is at work goes on trying instead: somebody may be changing
// the user's rights right now, or a certificate.
func (d *Driver) fault(doing string, err error) error {
	return d.setupFault(d.failure(doing, err))
}

func (d *Driver) setupFault(err error) error {
	fix := remedy(err)
	if d.endpoint.topology == standalone && isReply(err) && strings.Contains(err.Error(), "MOVED ") {
		fix = "write redis+cluster:// for a Cluster"
	}
	if fix != "" {
		return &core.SetupError{Sentence: strings.TrimSuffix(err.Error(), ".") + "; " + fix, Err: err}
	}
	return err
}

// noSentinel begins the client library's error where no sentinel has named a master.
const noSentinel = "all sentinels specified in configuration are unreachable"

var refusesLogin = regexp.MustCompile("NOAUTH|WRONGPASS|NOPERM")

const needCommand = "use Redis 6.2 or newer and do not rename or disable the command"

// remedy says what helps when no retry can; "" for every other error.
func remedy(err error) string {
	if err == nil {
		return ""
	}
	if _, ok := errors.AsType[noMasterError](err); ok {
		return "correct master= in the URL"
	}
	if !isReply(err) {
		return tlsdial.Remedy(err, "redis://")
	}
	if strings.Contains(err.Error(), noSentinel) && refusesLogin.MatchString(err.Error()) {
		return "correct sentinel_username= and sentinel_password= in the URL, or give that user the rights"
	}
	for _, r := range [...]struct{ part, fix string }{
		{"NOAUTH", "put user and password into the URL"},
		{"unauthenticated", "put user and password into the URL"}, // a long command before the login
		{"WRONGPASS", "correct user and password in the URL"},
		{"NOPERM", "give the redis user of this URL access to the keys and commands of the queue"},
		{"The user executing the script can't", "give the redis user of this URL access to the keys and commands of the queue"},
		{"DB index is out of range", "end the URL in the number of a database that the server has"},
		{notClustered, "write redis:// for a server that is no Cluster"},
		{"unknown command", needCommand},
		{"Unknown Redis command", needCommand},
	} {
		if strings.Contains(err.Error(), r.part) {
			return r.fix
		}
	}
	return ""
}
