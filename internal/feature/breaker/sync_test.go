package breaker

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state/writer"
	"github.com/goconsumer/consumer/internal/testenv"
)

// oneRecord is a store with the single key "".
type oneRecord struct{ stored }

func (s *oneRecord) sync(_ context.Context, cursor int64, writes []write) (changes, error) {
	reply := changes{now: instant(time.Now().UnixMilli()), records: map[string]stored{}}
	for _, w := range writes {
		result := conflict
		if w.expected == s.revision {
			s.stored = stored{w.record, time.Now().UnixMicro()}
			result = written
		}
		reply.outcomes = append(reply.outcomes, result)
	}
	if s.revision > cursor {
		reply.records[""] = s.stored
	}
	reply.cursor = max(cursor, s.revision)
	return reply, nil
}

// loadedBoard returns a board that has read all records.
func loadedBoard(t *testing.T, shared store) *board {
	t.Helper()
	closed := writer.New()
	testenv.Must(t, closed.Close(t.Context()))
	b := newBoard(shared, closed, slog.New(slog.DiscardHandler), "host", settings)
	b.running = true // the test takes the place of the loop
	b.loaded = make(chan struct{})
	testenv.Must(t, b.sync(t.Context(), true))
	return b
}

func TestARecoveryIsStoredAfterAFailoverHasLostAWrite(t *testing.T) {
	shared := &oneRecord{stored{record{State: Open, Expires: never}, 2}}
	b := loadedBoard(t, shared)

	shared.revision = 1
	b.applyLocked("", func(_ record, now instant) record { return recovering(ByFailures, now, settings) })
	for range 3 { // a conflict, a read and a write
		testenv.Must(t, b.sync(t.Context(), false))
	}
	if shared.State != Recovering {
		t.Errorf("other hosts still see the breaker as %s", shared.State)
	}
}

func TestABreakerThatTheStoreHasLostClosesWithoutAReload(t *testing.T) {
	for name, restored := range map[string]stored{
		"the record is gone":  {},
		"the record is older": {record{Expires: never}, 5},
	} {
		t.Run(name, func(t *testing.T) {
			shared := &oneRecord{stored{record{State: Open, Expires: never}, 10}}
			b := loadedBoard(t, shared)
			testenv.Must(t, b.sync(t.Context(), false))
			if b.cursor != 10 || b.viewLocked("").State != Open {
				t.Fatalf("before the loss, the cursor is %d and the breaker %s", b.cursor, b.viewLocked("").State)
			}

			shared.stored = restored
			for range 2 { // one notices the loss, and one reads all records
				testenv.Must(t, b.sync(t.Context(), false))
			}
			if b.viewLocked("").restricts() {
				t.Error("this host still holds jobs back, while the others go on")
			}
		})
	}
}

// unreachable is a store that is down.
type unreachable struct{}

func (unreachable) sync(context.Context, int64, []write) (changes, error) {
	return changes{}, context.DeadlineExceeded
}

func TestABreakerThatOpenedWithoutTheStoreMeetsAStoredRecord(t *testing.T) {
	for name, test := range map[string]struct {
		stored record
		want   State
	}{
		"fewer failures": {record{Failures: 1, Expires: never}, Open},
		"a recovery":     {record{State: Recovering, Failures: 1, Expires: never}, Recovering},
		"held closed":    {record{State: Closed, Cause: ByOperator, Expires: never}, Closed},
	} {
		t.Run(name, func(t *testing.T) {
			shared := &oneRecord{}
			b := loadedBoard(t, shared)
			b.store = unreachable{}
			b.applyLocked("", func(record, instant) record { return record{State: Open, Cause: ByFailures, Expires: never} })
			if b.sync(t.Context(), false) == nil {
				t.Fatal("the store is not down")
			}

			shared.stored = stored{test.stored, 1}
			b.store = shared
			for range 2 { // a conflict and a write
				testenv.Must(t, b.sync(t.Context(), true))
				if got := b.viewLocked("").State; got != test.want {
					t.Fatalf("this host sees the breaker as %q, want %q", got, test.want)
				}
			}
			if shared.State != test.want {
				t.Errorf("other hosts see the breaker as %q, want %q", shared.State, test.want)
			}
		})
	}
}
