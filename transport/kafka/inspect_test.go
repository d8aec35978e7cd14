package kafka

import (
	"testing"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

func TestWhatIsInFlightIsKnownToItsOwnProcessAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(5)...)
	s, _, _ := w.open()
	held := w.receive(s, 3)
	own, err := s.driver.Inspect(t.Context(), w.binding())
	if err != nil {
		t.Fatal(err)
	}
	if own.InFlight == nil || *own.InFlight != 3 || *own.Ready != 2 || *own.Lag != 5 {
		t.Errorf("its own process sees %v in flight, %d ready and a lag of %d, want 3, 2 and 5", own.InFlight, *own.Ready, *own.Lag)
	}
	others, err := w.inspect()
	if err != nil {
		t.Fatal(err)
	}
	if others.InFlight != nil || *others.Ready != 5 || *others.Lag != 5 {
		t.Errorf("another process sees %v in flight, %d ready and a lag of %d: the broker does not tell what is in flight", others.InFlight, *others.Ready, *others.Lag)
	}
	w.done(s, held...)
}

func TestAClusterThatHasHadNoGroupYetIsLookedAtAndReplayedOn(t *testing.T) {
	t.Parallel()
	const n = 3
	c := newCemeteryOn(t, testkafka.Start(t), 1)
	d := c.driver()
	stats, err := d.Inspect(t.Context(), c.binding())
	if err != nil {
		t.Fatal(err)
	}
	if *stats.Ready != 0 || *stats.Dead != 0 {
		t.Errorf("%d are ready and %d dead", *stats.Ready, *stats.Dead)
	}
	c.bury(0, n, 1)
	report, err := deadletter.Replay(t.Context(), c.letters(d), c.port(d), deadletter.Filter{}, deadletter.ReplayOptions{})
	if report.Replayed != n || err != nil {
		t.Errorf("%+v, %v", report, err)
	}
}
