package breaker

import (
	"context"
	"log/slog"
	"testing"
	"time"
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
	b := newBoard(shared, nil, slog.New(slog.DiscardHandler), "host", settings)
	b.running = true // the test takes the place of the loop
	b.loaded = make(chan struct{})
	must(t, b.sync(t.Context(), true))
	return b
}

func TestARecoveryIsStoredAfterAFailoverHasLostAWrite(t *testing.T) {
	shared := &oneRecord{stored{record{State: Open, Expires: never}, 2}}
	b := loadedBoard(t, shared)

	shared.revision = 1
	b.applyLocked("", func(_ record, now instant) record { return recovering(ByFailures, now, settings) })
	for range 3 { // a conflict, a read and a write
		must(t, b.sync(t.Context(), false))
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
			must(t, b.sync(t.Context(), false))
			if b.cursor != 10 || b.viewLocked("").State != Open {
				t.Fatalf("before the loss, the cursor is %d and the breaker %s", b.cursor, b.viewLocked("").State)
			}

			shared.stored = restored
			for range 2 { // one notices the loss, and one reads all records
				must(t, b.sync(t.Context(), false))
			}
			if b.viewLocked("").restricts() {
				t.Error("this host still holds jobs back, while the others go on")
			}
		})
	}
}
