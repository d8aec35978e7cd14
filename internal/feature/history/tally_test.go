package history

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func newCounter() *counter { return &counter{types: map[string]*tally{}, onNewType: func() {}} }

func finished(jobType string, outcome core.Outcome) *core.Event {
	return &core.Event{Kind: eventkind.Finished, Job: &core.Job{Type: jobType}, Outcome: outcome, Cost: 10 * time.Millisecond, Wait: time.Second}
}

func decoded(text string) *tally {
	var t tally
	t.addEncoded(text)
	return &t
}

func TestQuantilesAreWithinABinOfTheTruth(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		c, scale := newCounter(), math.Pow(10, 5+9*random.Float64())
		times := make([]float64, 1+random.IntN(300))
		for i := range times {
			e := finished("a", core.OutcomeSuccess)
			e.Cost = time.Duration(scale * (1 + random.ExpFloat64()))
			times[i] = e.Cost.Seconds()
			c.listen(e)
		}
		slices.Sort(times)
		got := decoded(c.take()["a"])
		for _, q := range []float64{0.5, 0.95} {
			want := times[int(math.Ceil(q*float64(len(times))))-1]
			if ratio := *got.quantile(runBins, q) / want; ratio < 0.79 || ratio > 1.26 {
				t.Fatalf("quantile %g of %d times is %g times the true %g s", q, len(times), ratio, want)
			}
		}
	}
	if binOf(1) != 0 || binOf(math.MaxInt64) != bins-1 {
		t.Error("extreme times are not in the outer bins")
	}
}

func TestOnlyAttemptsCount(t *testing.T) {
	t.Parallel()
	c := newCounter()
	for _, outcome := range []core.Outcome{
		core.OutcomeSuccess, core.OutcomeSuccess, core.OutcomeDiscarded, core.OutcomeDead, core.OutcomeRequeued, core.OutcomeDeferred, core.OutcomeReleased,
	} {
		c.listen(finished("a", outcome))
	}
	postponed, started := finished("a", core.OutcomeDeferred), finished("a", core.OutcomeSuccess)
	postponed.Reason, started.Kind = jobrun.ReasonPostponed, eventkind.Started
	c.listen(postponed)
	c.listen(started)
	c.listen(&core.Event{Kind: eventkind.Finished, Outcome: core.OutcomeDead}) // malformed
	taken := c.take()
	a := decoded(taken["a"])
	if f := a.figures(2); f.Completed != 2 || f.Discarded != 1 || f.Dead != 1 || f.Failed != 2 || f.Rate != 2 || f.FailureRate != 1 ||
		*f.RunSeconds != 0.01 || *f.WaitSeconds != 1 || a.observations(runBins) != 6 {
		t.Errorf("figures %+v from %s", f, taken["a"])
	}
	if f := decoded(taken[OtherType]).figures(1); f.Dead != 1 || f.RunP50Seconds != nil || f.WaitSeconds != nil {
		t.Errorf("a malformed job gave %+v", f)
	}
	if again := c.take(); len(again) != 0 || len(c.types) != 0 {
		t.Errorf("an idle counter gave %v and keeps %d types", again, len(c.types))
	}
}

func TestCounterLimitsTypes(t *testing.T) {
	t.Parallel()
	c := newCounter()
	c.listen(finished(strings.Repeat("x", maxTypeBytes+1), core.OutcomeSuccess))
	for i := range 1000 {
		c.listen(finished(strconv.Itoa(i), core.OutcomeSuccess))
	}
	var sum tally
	for jobType, text := range c.take() {
		sum.addEncoded(text)
		if len(jobType) > maxTypeBytes {
			t.Error("a long type was kept")
		}
	}
	if len(c.types) > maxTypes+1 || sum[completed] != 1001 {
		t.Errorf("%d types with %g jobs", len(c.types), sum[completed])
	}
}

func FuzzTallyEncoding(f *testing.F) {
	for _, seed := range []string{"", "0:1,,0:2,325:7,", "326:1,", "-1:1,1:-1,:,1:NaN,1:1e9", "99999999999999999999999:1,"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		first := decoded(text)
		second := decoded(first.encode())
		for i, n := range first {
			if n < 0 || math.IsInf(n, 0) || math.IsNaN(n) || (n < 1<<53 && second[i] != n) {
				t.Fatalf("position %d of %q is %g, then %g", i, text, n, second[i])
			}
		}
	})
}

func BenchmarkListener(b *testing.B) {
	for _, types := range []int{1, 8} {
		b.Run(strconv.Itoa(types)+" types", func(b *testing.B) {
			c := newCounter()
			var events []*core.Event
			for i := range 8 {
				events = append(events, finished("order.paid."+strconv.Itoa(i%types), core.OutcomeSuccess))
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				c.listen(events[i&7])
			}
		})
	}
}
