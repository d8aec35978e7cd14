package kafka

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// TestWhoWasFrozenForLongerThanASessionStoresNothing: others have the job then.
func TestWhoWasFrozenForLongerThanASessionStoresNothing(t *testing.T) {
	t.Parallel()
	for _, protocol := range []Protocol{ProtocolClassic, ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1, Options{SessionTimeout: kitSession, Protocol: protocol})
			if protocol == ProtocolNext {
				quickGroup(t, w.raw, w.options.Group)
			}
			w.push(0, job("a"), job("b"))
			first, _, proxy := w.open()
			ds := w.receive(first, 2)
			proxy.Stall(testproxy.ToServer)
			proxy.Refuse(true)
			second, _, _ := w.open()
			w.done(second, w.receive(second, 2)...)
			results := make(chan error, 2)
			first.Settle([]core.Settlement{
				{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(job("a"))},
				{D: ds[1], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Raw: ds[1].Body, Reason: core.ReasonFailed, At: time.Now()}},
			}, func(_ int, err error) { results <- err })
			proxy.Refuse(false)
			proxy.Resume(testproxy.ToServer)
			for range 2 {
				if err := <-results; !errors.Is(err, core.ErrStale) {
					t.Errorf("a late result got %v, want that it is stale", err)
				}
			}
			for _, topic := range []string{w.topology().Due(), w.topology().Dead()} {
				if n := len(w.server.Records(t, topic)); n > 0 {
					t.Errorf("%d records of late results are in %s", n, topic)
				}
			}
		})
	}
}

// TestWhatIsGivenUpWhileItIsAskedForIsStale: the commit that answers may be the last one.
func TestWhatIsGivenUpWhileItIsAskedForIsStale(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, job("a"))
	s, _, _ := w.open()
	e := w.receive(s, 1)[0].Native.(*entry)
	m := e.part.member
	m.commits.Lock() // no other one comes before it
	defer m.commits.Unlock()
	s.mu.Lock()
	m.answered = time.Time{}
	s.mu.Unlock()
	result := make(chan error, 1)
	s.whileOurs(e, func(err error) { result <- err })
	if err := m.commitLast(t.Context(), []*partition{e.part}); err != nil {
		t.Fatal(err)
	}
	if err := <-result; !errors.Is(err, core.ErrStale) {
		t.Errorf("it got %v, want that it is stale", err)
	}
}
