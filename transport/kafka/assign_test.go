package kafka

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

func TestWhatACommitSaysIsCheckedAgainstTheLog(t *testing.T) {
	t.Parallel()
	whole := logState{id: [16]byte{1}, start: 5, end: 40, epochEnd: math.MaxInt64}
	cut := func(at int64) logState { l := whole; l.epochEnd = at; return l }
	for name, c := range map[string]struct {
		log   logState
		base  int64
		runs  []offsets.Range
		error string
	}{
		"as it was left":             {whole, 10, []offsets.Range{{From: 12, To: 20}}, ""},
		"cut above all":              {cut(20), 10, []offsets.Range{{From: 12, To: 20}}, ""},
		"cut among what is finished": {cut(15), 10, []offsets.Range{{From: 12, To: 15}}, "cut at offset 15"},
		"cut below the commit":       {cut(8), 8, nil, "cut at offset 8"},
		"shorter than the commit":    {logState{id: whole.id, end: 7, epochEnd: math.MaxInt64}, 7, nil, "cut at offset 7"},
		"retention":                  {logState{id: whole.id, start: 12, end: 40, epochEnd: math.MaxInt64}, 20, nil, "deleted 2 records"},
		"made again":                 {logState{id: [16]byte{2}, start: 3, end: 40, epochEnd: math.MaxInt64}, 3, nil, "made again"},
	} {
		log := &logs{}
		m := &member{source: &source{binding: core.Binding{Process: "p", Logger: slog.New(slog.NewTextHandler(log, nil))}}}
		p := newPartition(m, "orders", 0)
		text, _ := (&offsets.Metadata{TopicID: [16]byte{1}, Owner: [8]byte{9}, Mark: 14, Finished: []offsets.Range{{From: 12, To: 20}}}).Encode(10)
		m.resume(p, committed{offset: 10, epoch: 3, metadata: text}, c.log)
		if p.progress.Base != c.base || !slices.Equal(p.progress.Runs, c.runs) {
			t.Errorf("%s: %+v, want base %d and %v", name, p.progress, c.base, c.runs)
		}
		if told := log.has("level=ERROR", c.error); told != (c.error != "") {
			t.Errorf("%s: logged %q, want %q", name, &log.text, c.error)
		}
	}
}

func TestACommitThatIsNotWholeIsToldOf(t *testing.T) {
	t.Parallel()
	held, _ := (&offsets.Metadata{Holds: offsets.Holds{{Offset: 10, Attempt: 2}, {Offset: 14, Attempt: 3}}}).Encode(10)
	for name, c := range map[string]struct {
		text  string
		end   int64
		error string
		holds int
	}{
		"all is there":          {held, 40, "", 2},
		"a held record is gone": {held, 12, "cut at offset 12", 1},
		"a newer version's":     {"c9:AAAA", 40, "cannot be read", 0},
		"half of it":            {held[:20], 40, "cannot be read", 0},
		"another program's":     {"consumer-1-5b2f", 40, "", 0},
		"none":                  {"", 40, "", 0},
	} {
		log := &logs{}
		m := &member{source: &source{binding: core.Binding{Process: "p", Logger: slog.New(slog.NewTextHandler(log, nil))}}}
		p := newPartition(m, "orders", 0)
		m.resume(p, committed{offset: 10, epoch: 3, metadata: c.text}, logState{end: c.end, epochEnd: math.MaxInt64})
		if len(p.holds) != c.holds || log.has("level=ERROR", c.error) != (c.error != "") {
			t.Errorf("%s: %d are held, logged %q; want %d and %q", name, len(p.holds), &log.text, c.holds, c.error)
		}
	}
}

func TestAMemberThatGetsItsPartitionBackHasNotVanished(t *testing.T) {
	t.Parallel()
	log := logState{end: 40, epochEnd: math.MaxInt64}
	m := &member{source: &source{owner: [8]byte{9}, binding: core.Binding{Logger: slog.New(slog.DiscardHandler)}}}
	for owner, want := range map[[8]byte]int{{9}: 2, {8}: 3} {
		meta := &offsets.Metadata{Owner: owner, Mark: 12, Ranges: []offsets.CrashRange{{From: 10, To: 11, N: 2}}, Records: []offsets.CrashRecord{{Offset: 11, N: 2, InFlight: true}}}
		text, _ := meta.Encode(10)
		p := newPartition(m, "orders", 0)
		m.resume(p, committed{offset: 10, metadata: text}, log)
		if n, charged := p.found.RangeCount(10), p.found.RecordCount(11); n != want || charged != want {
			t.Errorf("committed by %v: found %d and %d times, want %d", owner[0], n, charged, want)
		}
	}
}

// TestWhatIsMovingOnWhenItsPartitionGoesIsNotMovedAgain: the last commit waits for the broker's word.
func TestWhatIsMovingOnWhenItsPartitionGoesIsNotMovedAgain(t *testing.T) {
	t.Parallel()
	for name, giveUp := range map[string]func(context.Context, *member, string){
		"by a rebalance": func(ctx context.Context, m *member, tier string) {
			m.onRevoked(ctx, m.client, map[string][]int32{tier: {0}})
		},
		"by a stop": func(ctx context.Context, m *member, _ string) { _ = m.settleAll(ctx) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const step = time.Minute
			w := newWorld(t, 1, Options{DelayTiers: []time.Duration{step}})
			s, _, _ := w.open()
			if errs := w.port().Publish(t.Context(), []core.Message{{Body: []byte(job("a")), Delay: step + time.Minute}}); errs != nil {
				t.Fatal(errs)
			}
			var waiting []*entry
			eventually(t, "the job waits in its tier", func() bool {
				s.window.Drop(func(e *entry) bool {
					waiting = append(waiting, e)
					return true
				})
				return len(waiting) == 1
			})
			s.due(waiting) // as if the tier's time was over
			tier := w.topology().Tier(step)
			giveUp(t.Context(), s.retries, tier)
			if got, _ := w.committed(tier, 0); got.Base != 1 {
				t.Errorf("the group has finished what is below %d, want 1: the next owner moves the job again", got.Base)
			}
			if n := len(w.server.Records(t, tier)); n != 2 {
				t.Errorf("%d records are in the tier, want the job and where it has moved to", n)
			}
		})
	}
}
