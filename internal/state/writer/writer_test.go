package writer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const ms = time.Millisecond

var errDown = errors.New("the store is down")

// site is a queue of at most four numbers, and its store.
type site struct {
	*writer.Queue[int]
	writer  *writer.Writer
	began   time.Time
	upAfter time.Duration
	latency time.Duration

	mu     sync.Mutex
	calls  []time.Duration
	stored []int
}

func onSite(t *testing.T, policy writer.Policy, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{writer: writer.New(), began: time.Now()}
		s.Queue = writer.NewQueue(s.writer, policy, writer.Bounds{Pending: 4, Batch: 3}, s.store)
		defer s.writer.Close(t.Context())
		test(t, s)
	})
}

func (s *site) store(ctx context.Context, batch []int) error {
	at := time.Since(s.began)
	if !wait.Sleep(ctx, s.latency) {
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, at)
	if at < s.upAfter {
		return errDown
	}
	s.stored = append(s.stored, batch...)
	return nil
}

// expect lets a minute pass. It ignores the calls if they are "".
func (s *site) expect(t *testing.T, stored, calls string) {
	t.Helper()
	time.Sleep(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	if fmt.Sprint(s.stored) != stored {
		t.Errorf("the store has %v, want %s", s.stored, stored)
	}
	if calls != "" && fmt.Sprint(s.calls) != calls {
		t.Errorf("the calls were at %v, want %s", s.calls, calls)
	}
}

func TestChangesCollectUnlessHurried(t *testing.T) {
	onSite(t, writer.Policy{Delay: time.Second, Rest: 3 * time.Second}, func(t *testing.T, s *site) {
		s.Offer(1)
		s.Offer(2, 3, 4)
		time.Sleep(2 * time.Second)
		s.Offer(5)
		time.Sleep(8 * time.Second)
		s.Offer(6)
		s.Hurry()
		s.expect(t, "[1 2 3 4 5 6]", "[1s 1s 5s 10s]")
	})
}

func TestRetriesBackOffAndAnOutageIsReportedOnce(t *testing.T) {
	var reports atomic.Int64
	onSite(t, writer.Policy{MaxRetry: time.Second, Failed: func(error) { reports.Add(1) }}, func(t *testing.T, s *site) {
		s.upAfter = 2 * time.Second
		s.Offer(1)
		s.expect(t, "[1]", "[0s 250ms 750ms 1.75s 2.75s]")
		if reports.Load() != 1 || s.Len() != 0 {
			t.Errorf("%d reports, and %v is pending", reports.Load(), s.Pending())
		}
	})
}

func TestAFullQueueDropsItsOldest(t *testing.T) {
	onSite(t, writer.Policy{}, func(t *testing.T, s *site) {
		s.latency = time.Second
		s.Offer(1, 2)
		synctest.Wait()
		s.Offer(3, 4, 5, 6, 7)
		s.expect(t, "[1 2 4 5 6 7]", "")
	})
}

func TestAFullQueueKeepsWhatWasAdded(t *testing.T) {
	onSite(t, writer.Policy{}, func(t *testing.T, s *site) {
		s.upAfter = time.Second
		s.Add(1, 2, 3)
		s.Offer(4, 5)
		s.Add(6)
		s.Offer(7)
		s.expect(t, "[1 2 3 4 6]", "")
	})
}

func TestOnlyWritesThatMustArriveDelayTheExit(t *testing.T) {
	for name, c := range map[string]struct {
		mustArrive       func() bool
		upAfter, takes   time.Duration
		stored           string
		dropped, closing error
	}{
		"store is up":    {stored: "[1]"},
		"may be dropped": {upAfter: time.Second, stored: "[]", dropped: errDown},
		"must arrive":    {mustArrive: writer.Always, upAfter: time.Second, takes: time.Second, stored: "[1]"},
		"cannot arrive":  {mustArrive: writer.Always, upAfter: time.Hour, takes: 1500 * ms, stored: "[]", dropped: errDown, closing: errDown},
	} {
		t.Run(name, func(t *testing.T) {
			var dropped error
			onSite(t, writer.Policy{Delay: time.Hour, MustArrive: c.mustArrive, Dropped: func(err error) { dropped = err }}, func(t *testing.T, s *site) {
				s.upAfter = c.upAfter
				s.Offer(1)
				err := s.writer.Close(t.Context())
				if !errors.Is(err, c.closing) || !errors.Is(dropped, c.dropped) || time.Since(s.began) != c.takes {
					t.Errorf("Close returned %v after %s, and reported %v", err, time.Since(s.began), dropped)
				}
				s.Offer(2)
				s.expect(t, c.stored, "")
			})
		})
	}
}

func TestAHangingStreamHoldsUpNoOtherAndEndsWithTheExit(t *testing.T) {
	onSite(t, writer.Policy{}, func(t *testing.T, s *site) {
		hanging := s.writer.Stream(writer.Policy{}, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		hanging.Wake()
		s.Offer(1)
		s.expect(t, "[1]", "[0s]")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if hanging.Flush(ctx) == nil {
			t.Error("Flush has not waited for the write in progress")
		}
		s.writer.Close(ctx)
	})
}

func TestAStreamThatAlwaysWantsAnotherRoundDoesNotHoldUpTheExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := writer.New()
		writes := 0
		var s *writer.Stream
		s = w.Stream(writer.Policy{Delay: time.Hour}, func(context.Context) error {
			writes++
			if writes < 10 {
				s.Wake()
			}
			return nil
		})
		s.Wake()
		err := w.Close(t.Context())
		if err != nil || writes != 1 {
			t.Errorf("the exit has made %d writes: %v", writes, err)
		}
	})
}

func TestAddingNothingLeavesAQueueDroppingItsOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := writer.New()
		q := writer.NewQueue(w, writer.Policy{Delay: time.Hour}, writer.Bounds{Pending: 2, Batch: 2}, func(context.Context, []int) error { return nil })
		q.Offer(1, 2)
		q.Add()
		q.Offer(3)
		pending := q.Pending()
		err := w.Close(t.Context())
		if err != nil || !slices.Equal(pending, []int{2, 3}) {
			t.Errorf("the queue had %v: %v", pending, err)
		}
	})
}

func TestAFurtherCloseMakesTheLaterWrites(t *testing.T) {
	onSite(t, writer.Policy{}, func(t *testing.T, s *site) {
		s.latency, s.upAfter = time.Second, time.Second/2
		s.Offer(1)
		time.Sleep(time.Second / 2)
		s.Offer(2) // The write in progress fails after Close has begun.
		_ = s.writer.Close(t.Context())
		s.Offer(3)
		s.expect(t, "[]", "")
		_ = s.writer.Close(t.Context())
		s.Offer(4)
		_ = s.writer.Close(t.Context())
		s.expect(t, "[1 2 3 4]", "")
	})
}
