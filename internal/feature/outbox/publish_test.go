package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

var errRefused = errors.New("refused")

// scriptedTarget has the process "orders". Each job's errors are returned by its first publishes.
type scriptedTarget struct {
	errs    map[string][]error // by job id
	latency time.Duration
	calls   []string // the ids of each call
}

func (*scriptedTarget) Processes() []string { return []string{"orders"} }

func (*scriptedTarget) Route(process string) (Route, error) {
	if process != "orders" {
		return Route{}, host.ErrUnknownProcess
	}
	return Route{}, nil
}

func (s *scriptedTarget) Publish(_ context.Context, _ string, jobs []core.Outgoing) []error {
	time.Sleep(s.latency)
	var ids []string
	errs := make([]error, len(jobs))
	for i, out := range jobs {
		id := out.Job.ID
		ids = append(ids, id)
		if script := s.errs[id]; len(script) > 0 {
			errs[i] = script[0]
			s.errs[id] = script[1:]
		}
	}
	s.calls = append(s.calls, strings.Join(ids, " "))
	return errs
}

func newDrain(target Target) *drain {
	relay := &Relay{target: target, log: slog.New(slog.DiscardHandler), metrics: NewMetrics()}
	return &drain{Relay: relay, process: "orders"}
}

// rowsOf returns one row for each word of a text. A word is a job's id. Its first letter is the
// partition key, except for "p", a plain job, and "u", a unique job.
func rowsOf(t *testing.T, words string) (rows []*row) {
	t.Helper()
	for i, id := range strings.Fields(words) {
		meta := fmt.Sprintf(`{"partitionKey":%q}`, id[:1])
		switch id[0] {
		case 'p':
			meta = `{}`
		case 'u':
			meta = fmt.Sprintf(`{"uniqueKey":%q}`, id)
		}
		r := &row{id: int64(i + 1), body: fmt.Appendf(nil, `{"jobId":%q,"jobType":"t","meta":%s}`, id, meta)}
		if err := r.decode(0); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, r)
	}
	return rows
}

// outcomesOf has one letter for each row: done, invalid, failed or "-" for a row without its turn.
func outcomesOf(rows []*row) (text string) {
	for _, r := range rows {
		switch {
		case r.done:
			text += "d"
		case r.invalid != nil:
			text += "i"
		case r.failed != nil:
			text += "f"
		default:
			text += "-"
		}
	}
	return text
}

func TestPublishKeepsOrderAndLetsHealthyRowsPass(t *testing.T) {
	down := []error{core.ErrUnavailable}
	for name, c := range map[string]struct {
		rows     string
		ordered  bool
		errs     map[string][]error
		calls    []string
		outcomes string
		waits    bool // the whole process
	}{
		"a call has one row of each key": {
			rows: "a1 a2 p1 b1 p2 a3", calls: []string{"a1 p1 b1 p2", "a2", "a3"}, outcomes: "dddddd",
		},
		"an ordered queue moves no row": {
			rows: "a1 p1 p2 a2 b1 u1 u2 p3", ordered: true, calls: []string{"a1 p1 p2", "a2 b1 u1 u2", "p3"}, outcomes: "dddddddd",
		},
		"a failed row holds only its key": {
			rows: "a1 b1 a2 b2", errs: map[string][]error{"a1": {errRefused}}, calls: []string{"a1 b1", "b2"}, outcomes: "fd-d",
		},
		"a failed row holds an ordered queue": {
			rows: "a1 b1 b2", ordered: true, errs: map[string][]error{"a1": {errRefused}},
			calls: []string{"a1 b1"}, outcomes: "fd-", waits: true,
		},
		"an unreachable broker holds the process": {
			rows: "a1 a2", errs: map[string][]error{"a1": down}, calls: []string{"a1"}, outcomes: "f-", waits: true,
		},
		"a confirmed row disproves an outage": {
			rows: "a1 b1 b2", errs: map[string][]error{"b2": down}, calls: []string{"a1 b1", "b2"}, outcomes: "ddf",
		},
		"a unique job may have failed at the store": {
			rows: "u1", errs: map[string][]error{"u1": down}, calls: []string{"u1"}, outcomes: "f",
		},
		"a duplicate is done": {
			rows: "u1", errs: map[string][]error{"u1": {duplicate.ErrDuplicate}}, calls: []string{"u1"}, outcomes: "d",
		},
		"an invalid job does not hold its key": {
			rows: "a1 a2", errs: map[string][]error{"a1": {host.ErrInvalid}}, calls: []string{"a1", "a2"}, outcomes: "id",
		},
		"the neighbour of an oversized job is sent again": {
			rows: "p1 p2", errs: map[string][]error{"p1": {core.ErrTooLarge}, "p2": down}, calls: []string{"p1 p2", "p2"}, outcomes: "id",
		},
		"a job that was not sent because of another is sent again": {
			rows: "p1 p2", errs: map[string][]error{"p1": {errRefused}, "p2": {core.ErrNotSent}}, calls: []string{"p1 p2", "p2"}, outcomes: "fd",
		},
		"a call that sent nothing is not repeated": {
			rows: "p1", errs: map[string][]error{"p1": {core.ErrNotSent}}, calls: []string{"p1"}, outcomes: "f",
		},
	} {
		t.Run(name, func(t *testing.T) {
			target := &scriptedTarget{errs: c.errs}
			rows := rowsOf(t, c.rows)
			finished, err := newDrain(target).publish(t.Context(), Route{Ordered: c.ordered}, rows)
			if !slices.Equal(target.calls, c.calls) || outcomesOf(rows) != c.outcomes {
				t.Errorf("calls %q with outcomes %s, want %q with %s", target.calls, outcomesOf(rows), c.calls, c.outcomes)
			}
			if (err != nil) != c.waits || finished == c.waits {
				t.Errorf("finished: %t, error: %v", finished, err)
			}
		})
	}
}

func TestSlowBrokerEndsABatchAfterItsFirstRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := rowsOf(t, "a1 a2")
		finished, err := newDrain(&scriptedTarget{latency: 2 * maxBatchTime}).publish(t.Context(), Route{}, rows)
		if finished || err != nil || outcomesOf(rows) != "d-" {
			t.Errorf("finished: %t, error: %v, outcomes: %s", finished, err, outcomesOf(rows))
		}
	})
}

func TestUnknownProcessIsDrainedOncePerGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relay := newDrain(&scriptedTarget{}).Relay
		relay.opts.UnknownGrace = time.Hour
		unknown := unknownProcesses{}
		for i, want := range []string{"orders", "orders", "orders other", "orders", "orders", "orders other"} {
			got := strings.Join(relay.toDrain([]string{"orders", "other"}, unknown), " ")
			if got != want {
				t.Errorf("poll %d drains %q, want %q", i, got, want)
			}
			time.Sleep(30 * time.Minute)
		}
	})
}

func TestAFailedRowHoldsTheKeyInItsPayload(t *testing.T) {
	rows := rowsOf(t, "p1 p2 p3")
	for i, account := range []int{7, 7, 8} {
		rows[i].out.Job.Payload = fmt.Appendf(nil, `{"account":%d}`, account)
	}
	target := &scriptedTarget{errs: map[string][]error{"p1": {errRefused}}}
	_, err := newDrain(target).publish(t.Context(), Route{OrderBy: "payload.account"}, rows)
	if err != nil || outcomesOf(rows) != "f-d" {
		t.Errorf("the outcomes are %s, want f-d: %v", outcomesOf(rows), err)
	}
}
