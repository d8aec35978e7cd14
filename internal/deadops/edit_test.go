package deadops

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

func TestReplayEditedTakesOneEntryOrNone(t *testing.T) {
	t.Parallel()
	first, second := record("a", "t", "failed", 1), record("a", "t", "failed", 2)
	for name, c := range map[string]struct {
		filter  deadletter.Filter
		options ReplayOptions
		refuses bool
		want    string // in the error
		left    []string
	}{
		"the oldest":   {filter: deadletter.Filter{ID: "a"}, left: []string{"garbage", second}},
		"by time":      {filter: deadletter.Filter{ID: "a", Since: time.Unix(2, 0)}, left: []string{"garbage", first}},
		"dry run":      {filter: deadletter.Filter{ID: "a"}, options: ReplayOptions{DryRun: true}},
		"unknown":      {filter: deadletter.Filter{ID: "b"}, want: "not found"},
		"unreadable":   {want: "cannot be edited"},
		"too large":    {filter: deadletter.Filter{ID: "a"}, options: ReplayOptions{MaxSize: 50}, want: "max_size is 50"},
		"not accepted": {filter: deadletter.Filter{ID: "a"}, refuses: true, want: "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := []string{"garbage", first, second}
			s, q := &memoryStore{failAfter: -1, entries: slices.Clone(all)}, &queue{refuses: func(core.Message) bool { return c.refuses }}
			_, err := ReplayEdited(t.Context(), s, q, c.filter, []byte(" [9007199254740993, 1.0]\n"), c.options)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if c.left == nil {
				c.left = all
			}
			if !slices.Equal(s.entries, c.left) || len(q.got) != len(all)-len(c.left) {
				t.Fatalf("published %q and left %q", q.ids(), s.entries)
			}
			if len(q.got) > 0 && !strings.Contains(string(q.got[0].Body), `"payload":[9007199254740993, 1.0],`) {
				t.Errorf("published %s", q.got[0].Body)
			}
		})
	}
}

// slowTarget confirms after a delay, unless its context ends first.
type slowTarget struct {
	delay     time.Duration
	interrupt func()
}

func (s slowTarget) Publish(ctx context.Context, msgs []core.Message) []error {
	s.interrupt()
	select {
	case <-time.After(s.delay):
		return nil
	case <-ctx.Done():
		return slices.Repeat([]error{ctx.Err()}, len(msgs))
	}
}

func TestAnInterruptedReplayWaitsBrieflyForItsLastBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]int{time.Second: 3, time.Hour: 0} {
			ctx, cancel := context.WithCancel(t.Context())
			report, err := Replay(ctx, stock(), slowTarget{delay, cancel}, deadletter.Filter{}, ReplayOptions{})
			if report.Replayed != want || !errors.Is(err, context.Canceled) {
				t.Errorf("with a confirmation after %s: got %+v, %v", delay, report, err)
			}
		}
	})
}
