package redis

import (
	"strconv"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestTheCommandsOfJobsThatArriveOneByOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(neverPolls)
	w.raw.ConfigResetStat(t.Context())
	const n = 100
	received := make(chan []*core.Delivery, n)
	go func() {
		for range n {
			ds, _ := s.Receive(t.Context(), 10)
			received <- ds
		}
	}()
	for i := range n {
		w.eventually("it waits", w.isInBLMove)
		w.push(job(strconv.Itoa(i)))
		w.settleAll(s, core.VerdictDone, <-received...)
	}
	// A source that is descheduled between two calls of Receive claims first.
	claims := callsOf(t.Context(), "lrange", w.raw)
	if claims > n/4 {
		t.Errorf("%d empty claims for %d jobs", claims, n)
	}
	if trims := callsOf(t.Context(), "ltrim", w.raw); trims > claims {
		t.Errorf("%d LTRIM for %d empty claims", trims, claims)
	}
}

func (w *fixture) isInBLMove() bool {
	return contains(w.raw.ClientList(w.Context()).Val(), "cmd=blmove")
}

func TestJobsBehindAMovedOneAreClaimedTogether(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(neverPolls)
	sizes := make(chan int, 2)
	go func() {
		for range 2 {
			ds, _ := s.Receive(t.Context(), 10)
			sizes <- len(ds)
		}
	}()
	w.eventually("it waits", w.isInBLMove)
	w.push(jobs(6)...)
	if first, second := <-sizes, <-sizes; first != 1 || second != 5 {
		t.Errorf("batches of %d and %d jobs", first, second)
	}
}
