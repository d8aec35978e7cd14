package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
)

type refusal struct{}

func (refusal) Error() string    { return "the server refuses a statement" }
func (refusal) SQLState() string { return "23514" }

// server takes a fixed time for a transaction. It fails those that have the statement "bad", "locked" or "lost".
type server struct {
	*groupCommit
	callers     sync.WaitGroup
	connectTime atomic.Int64

	mu           sync.Mutex
	transactions []string
	results      map[string]error
}

var errLost = errors.New("the reply is lost")

// newBusyServer returns a server whose slots are all taken.
func newBusyServer(t *testing.T, takes time.Duration) *server {
	t.Helper()
	s := &server{results: map[string]error{}}
	s.groupCommit = newGroupCommit(func(ctx context.Context, lockWait time.Duration, statements func() []pgsql.Statement) error {
		wait.Sleep(ctx, time.Duration(s.connectTime.Load()))
		if ctx.Err() != nil {
			return unsentError{ctx.Err()}
		}
		var names []string
		for _, statement := range statements() {
			names = append(names, statement.SQL)
		}
		if names == nil {
			return nil
		}
		s.mu.Lock()
		s.transactions = append(s.transactions, strings.Join(names, " "))
		s.mu.Unlock()
		if slices.Contains(names, "locked") {
			time.Sleep(lockWait)
			return refusal{}
		}
		time.Sleep(takes)
		switch {
		case slices.Contains(names, "bad"):
			return refusal{}
		case slices.Contains(names, "lost"):
			return errLost
		}
		return nil
	})
	s.call(t.Context(), slices.Repeat([]string{"busy"}, concurrentCommits)...)
	s.want(t, slices.Repeat([]string{"busy"}, concurrentCommits)...)
	return s
}

// call starts one caller after the other.
func (s *server) call(ctx context.Context, names ...string) {
	for _, name := range names {
		s.callers.Go(func() {
			err := s.commit(ctx, time.Second, []pgsql.Statement{pgsql.Exec(name)})
			s.mu.Lock()
			defer s.mu.Unlock()
			s.results[name] = err
		})
		synctest.Wait()
	}
}

// want checks the transactions that have begun since its last call, in any order.
func (s *server) want(t *testing.T, transactions ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.transactions)
	if !slices.Equal(s.transactions, transactions) {
		t.Errorf("got the transactions %q, want %q", s.transactions, transactions)
	}
	s.transactions = nil
}

func (s *server) wantResult(t *testing.T, want error, names ...string) {
	t.Helper()
	for _, name := range names {
		if !errors.Is(s.results[name], want) {
			t.Errorf("%s: got %v, want %v", name, s.results[name], want)
		}
	}
}

func TestCallersOfABusyServerShareATransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		s.call(t.Context(), "a", "b", "c")
		s.callers.Wait()
		s.want(t, "a b c")
		s.wantResult(t, nil, "a", "b", "c")

		s.call(t.Context(), "d", "e")
		s.want(t, "d", "e")
		s.callers.Wait()
	})
}

func TestARefusedStatementFailsOnlyItsCaller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		s.call(t.Context(), "a", "bad")
		s.callers.Wait()
		s.want(t, "a", "a bad", "bad")
		s.wantResult(t, nil, "a")
		s.wantResult(t, refusal{}, "bad")
	})
}

func TestACallerThatWaitsForALockHoldsUpItsGroupOnlyBriefly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 2*groupLockWait)
		defer cancel()
		s.call(ctx, "a")
		s.call(t.Context(), "locked")
		s.callers.Wait()
		s.want(t, "a", "a locked", "locked")
		s.wantResult(t, nil, "a")
	})
}

func TestAGroupThatMayHaveCommittedIsNotSentAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		s.call(t.Context(), "a", "lost")
		s.callers.Wait()
		s.want(t, "a lost")
		s.wantResult(t, errLost, "a", "lost")
	})
}

func TestACallerThatLeavesIsLeftOutAndFailsNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		ctx, cancel := context.WithCancel(t.Context())
		s.call(ctx, "leaves")
		s.call(t.Context(), "stays")
		cancel()
		s.callers.Wait()
		s.want(t, "stays")
		s.wantResult(t, unsentError{context.Canceled}, "leaves")
		s.wantResult(t, nil, "stays")
	})
}

func TestHungTransactionsHoldUpOthersOnlyBriefly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Hour)
		s.call(t.Context(), "a", "b")
		time.Sleep(maxGroupWait)
		synctest.Wait()
		s.want(t, "a", "b")
		s.callers.Wait()
	})
}

func TestCallersWhoLeaveBeforeThereIsAConnectionAreNeitherKeptNorSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		s.connectTime.Store(int64(8 * time.Second))
		for range 40 {
			ctx, cancel := context.WithTimeout(t.Context(), maxGroupWait/2)
			s.call(ctx, "a", "b", "c")
			s.callers.Wait()
			cancel()
			s.wantResult(t, unsentError{context.DeadlineExceeded}, "a", "b", "c")
		}
		s.groupCommit.mu.Lock()
		if len(s.waiting) > 0 {
			t.Errorf("%d callers are kept", len(s.waiting))
		}
		s.groupCommit.mu.Unlock()
		time.Sleep(time.Minute)
		s.want(t)
	})
}

func TestACallerWhoLeavesASentGroupGetsNoCertainty(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, 10*time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Millisecond)
		defer cancel()
		s.call(ctx, "leaves")
		s.call(t.Context(), "stays")
		s.callers.Wait()
		s.want(t, "leaves stays")
		if _, isUnsent := errors.AsType[unsentError](s.results["leaves"]); isUnsent || s.results["leaves"] == nil {
			t.Errorf("got %#v", s.results["leaves"])
		}
	})
}

func TestAGroupHasABoundedSize(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newBusyServer(t, time.Millisecond)
		var names []string
		for i := range maxGroupCallers {
			names = append(names, fmt.Sprint(i))
		}
		s.call(t.Context(), append(names, "last")...)
		s.callers.Wait()
		s.want(t, strings.Join(names, " "), "last")
	})
}
