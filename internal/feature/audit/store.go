package audit

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// retention is the age at which an entry is deleted.
const retention = 90 * 24 * time.Hour

// list is a bounded set of entries, from which the oldest are dropped.
type list struct {
	name  string
	kind  Kind
	limit int
}

var (
	changes     = list{"changes", KindChange, 1000}
	traffic     = list{"traffic", KindTraffic, 500}
	denials     = list{"denials", KindRefused, 200} // the token was valid, but lacked a right
	wrongTokens = list{"wrong-tokens", KindRefused, 200}

	lists = []list{changes, traffic, denials, wrongTokens}
)

func listOf(e Entry) list {
	switch {
	case e.Kind == KindChange:
		return changes
	case e.Kind == KindTraffic:
		return traffic
	case e.Caller.Token != "":
		return denials
	}
	return wrongTokens
}

// store keeps the lists. Its errors match core.ErrUnavailable.
type store interface {
	// write adds entries, or replaces those with the same ids. It is safe to repeat.
	write(ctx context.Context, to list, entries []Entry) error
	// read returns the entries of some lists in any order.
	read(ctx context.Context, from []list) ([]Entry, error)
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

// opener returns the current store, and whether other programs share it. A reload can add a state
// store, so callers must not keep the result.
type opener func() (_ store, shared bool, _ error)

// storeOf uses the state store of a program, and otherwise this program's memory.
func storeOf(stores func() *host.Stores) opener {
	memory := sync.OnceValue(state.NewMemory)
	return func() (store, bool, error) {
		s := stores()
		if s == nil {
			return storeOn(memory()), false, nil
		}
		configured, err := s.HostsState("audit entries")
		switch {
		case errors.Is(err, errors.ErrUnsupported), errors.Is(err, host.ErrEmbedded):
			return storeOn(memory()), false, nil
		case err != nil:
			return nil, false, err
		}
		// Quiet has its own health, so that a failure here delays no job.
		return storeOn(configured.Quiet()), s.StateConfig().State.Transport != "", nil
	}
}
