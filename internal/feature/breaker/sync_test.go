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

func TestARecoveryIsStoredAfterAFailoverHasLostAWrite(t *testing.T) {
	shared := &oneRecord{stored{record{State: Open, Expires: never}, 2}}
	b := newBoard(shared, nil, slog.New(slog.DiscardHandler), "host", settings)
	b.running = true // the test takes the place of the loop
	b.loaded = make(chan struct{})
	must(t, b.sync(t.Context(), true))

	shared.revision = 1
	b.applyLocked("", func(_ record, now instant) record { return recovering(ByFailures, now, settings) })
	for range 3 { // a conflict, a read and a write
		must(t, b.sync(t.Context(), false))
	}
	if shared.State != Recovering {
		t.Errorf("other hosts still see the breaker as %s", shared.State)
	}
}
