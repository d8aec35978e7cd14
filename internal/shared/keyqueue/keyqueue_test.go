package keyqueue

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestATurnHasSeveralJobsOnlyIfAClaimFarExceedsTheSlots(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ limit, slots, want int }{{1, 8, 1}, {127, 8, 1}, {128, 8, 2}, {500, 500, 1}, {500, 100, 5}} {
		got := TurnSize(c.limit, c.slots)
		if got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestLimitsCountDownAndReportARaise(t *testing.T) {
	t.Parallel()
	var l Limits
	for _, kind := range []string{"a new", "an unchanged"} {
		if l.Set(map[string]int{"a": 1}) {
			t.Errorf("%s limit counts as raised", kind)
		}
	}
	l.Use("a")
	l.Use("a")
	l.Use("free")
	keys, counts := l.Get()
	if !slices.Equal(keys, []string{"a"}) || !slices.Equal(counts, []int{0}) {
		t.Errorf("the limits are %v for %v, want 0 for a", counts, keys)
	}
	if !l.Set(map[string]int{"a": 1}) || !l.Set(nil) {
		t.Error("a higher or lifted limit does not count as raised")
	}
}

func TestSummaryMergesPrioritiesAndKeepsTheFirstTen(t *testing.T) {
	t.Parallel()
	backlogs := []core.KeyBacklog{{Key: "both", Jobs: 7, OldestSeconds: 1}, {Key: "both", Jobs: 7, OldestSeconds: 2}}
	for i := range 12 {
		backlogs = append(backlogs, core.KeyBacklog{Key: fmt.Sprint(i), Jobs: int64(i), OldestSeconds: float64(100 - i)})
	}
	got := Summarize(backlogs)
	if len(got.Largest) != Listed || got.Largest[0] != (core.KeyBacklog{Key: "both", Jobs: 14, OldestSeconds: 2}) || got.Largest[1].Key != "11" {
		t.Errorf("the largest are %v", got.Largest)
	}
	if len(got.Oldest) != Listed || got.Oldest[0].Key != "0" || got.Oldest[9].Key != "9" {
		t.Errorf("the oldest are %v", got.Oldest)
	}
}

func TestPagesOfHeldJobsContinueUntilAShortOne(t *testing.T) {
	t.Parallel()
	small, large := &core.Delivery{Body: []byte("{}")}, &core.Delivery{Body: make([]byte, 1<<20)}
	for want, page := range map[int][]*core.Delivery{
		0: slices.Repeat([]*core.Delivery{small}, HeldPage-1), 7 + HeldPage: slices.Repeat([]*core.Delivery{small}, HeldPage), 8: {large},
	} {
		got := NextOffset(7, page)
		if got != want {
			t.Errorf("after %d jobs the offset is %d, want %d", len(page), got, want)
		}
	}
}

func TestOnlyAnEnvelopeHasAJobID(t *testing.T) {
	t.Parallel()
	if JobID([]byte(`{"jobId":"a","jobType":"t","payload":{}}`)) != "a" || JobID([]byte("text")) != "" {
		t.Error("want a for the envelope, and no id for the text")
	}
}
