package redis

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
)

func TestRejectedReplayChangesNothing(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.LPush(t.Context(), w.keys.Dead, `{"job":{"jobId":"j","jobType":"t"},"at":1}`)
	w.raw.Set(t.Context(), w.keys.Ready, "text", 0)
	report, err := replayAll(t.Context(), w.driver(Options{}), nil)
	if err == nil || !contains(err.Error(), "WRONGTYPE") || report.Replayed != 0 || report.Doubled != 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	if left := w.list(w.keys.Dead); len(left) != 1 {
		t.Fatalf("%q are left", left)
	}
}

// pushDead adds jobs to a dead-letter list, oldest first.
func (w *fixture) pushDead(list string, jobs ...string) {
	w.Helper()
	for _, j := range jobs {
		w.pushTo(list, fmt.Sprintf(`{"job":%s,"at":1}`, j))
	}
}

func TestAtomicReplayKeepsPriorities(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	d := w.driver(Options{})
	for i := range 20 { // pages of 16 and 4
		priority := []string{`"high"`, `null`, `"low"`, `"critical"`, `"high"`}[i%5]
		w.pushDead(w.keys.Dead, levelJob(fmt.Sprintf("j%02d", i), priority))
	}
	store, err := d.OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	port, err := d.OpenPublisher(t.Context(), binding(byLevel))
	if err != nil {
		t.Fatal(err)
	}
	target := &movesOnly{t, port}
	report, err := deadops.Replay(t.Context(), &unwrapping{store, target}, target, deadletter.Filter{}, deadops.ReplayOptions{Batch: 7})
	if err != nil || report.Replayed != 20 || len(w.list(w.keys.Dead)) > 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	w.wantLists(map[string][]string{
		"critical": {"j03", "j08", "j13", "j18"},
		"high":     {"j00", "j04", "j05", "j09", "j10", "j14", "j15", "j19"},
		"":         {"j01", "j06", "j11", "j16"},
		"low":      {"j02", "j07", "j12", "j17"},
	})
}

func TestAtomicReplayConvertsTheFormatOfBothLists(t *testing.T) {
	t.Parallel()
	for _, format := range []core.Format{core.FormatJob, core.FormatDelayQueue} {
		o := quick
		o.KeyStyle = KeyStyleSwoolefy
		w := newStyled(t, o)
		w.pushDead(w.keys.Dead, job("a"), job("b"))
		w.pushTo(w.keys.DeadRaw, "raw")
		w.pushDead(w.keys.DeadRaw, job("c"))
		store, err := w.driver(o).OpenDeadLetters(t.Context(), binding())
		if err != nil {
			t.Fatal(err)
		}
		port, err := w.driver(o).OpenPublisher(t.Context(), binding())
		if err != nil {
			t.Fatal(err)
		}
		target := &movesOnly{t, port}
		report, err := deadops.Replay(t.Context(), &unwrapping{store, target}, target, deadletter.Filter{}, deadops.ReplayOptions{Format: format})
		if err != nil || report.Replayed != 3 || report.Unreadable != 1 {
			t.Fatalf("%s: %+v, %v", format, report, err)
		}
		ready := w.list(w.keys.Ready)
		if len(ready) != 3 {
			t.Fatalf("%s: ready %q", format, ready)
		}
		for i, body := range ready {
			id, php := fmt.Sprintf(`"jobId":"%c"`, 'a'+i), strings.Contains(body, `"__id":"`) && strings.Contains(body, `"__retry_num":0`)
			if format == core.FormatDelayQueue {
				id = fmt.Sprintf(`"id":"%c"`, 'a'+i)
			}
			if !strings.Contains(body, id) || !php {
				t.Errorf("%s: job %d is %s", format, i, body)
			}
		}
		if n, err := deadops.Purge(t.Context(), store, deadletter.Filter{}, deadops.PurgeOptions{}); n != 1 || err != nil || len(w.list(w.keys.DeadRaw)) > 0 {
			t.Errorf("%s: purged %d, %v", format, n, err)
		}
	}
}

// movesOnly is a replay target that fails the test if the replay is not atomic.
type movesOnly struct {
	t *testing.T
	core.PublishPort
}

func (m *movesOnly) Publish(context.Context, []core.Message) []error {
	m.t.Error("the jobs were published, not moved")
	return nil
}

// unwrapping is a store that passes the publisher inside movesOnly to Move.
type unwrapping struct {
	deadletter.Store
	target *movesOnly
}

func (u *unwrapping) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return u.Store.Visit(ctx, func(p deadletter.Page) error { return visit(&unwrappingPage{p, u.target}) })
}

type unwrappingPage struct {
	deadletter.Page
	target *movesOnly
}

func (p *unwrappingPage) Move(ctx context.Context, _ deadops.Target, entries []*deadletter.Entry, msgs []core.Message) (int, error) {
	return p.Page.(deadops.Mover).Move(ctx, p.target.PublishPort, entries, msgs)
}
