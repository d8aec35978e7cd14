package postgres

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

func TestOnlySlowScansAreSpacedOut(t *testing.T) {
	for _, c := range []struct {
		took  []time.Duration
		pause time.Duration
	}{
		{took: []time.Duration{time.Millisecond, time.Millisecond}},
		{took: []time.Duration{time.Millisecond, time.Second}},
		{took: []time.Duration{30 * time.Millisecond, 40 * time.Millisecond}, pause: 3 * time.Second},
		{took: []time.Duration{time.Second, time.Second}, pause: maxScanPause},
	} {
		var p pacer
		for _, took := range c.took {
			p.record(took)
		}
		if got := max(time.Until(p.next), 0).Round(time.Second); got != c.pause {
			t.Errorf("scans of %v give a pause of %s, want %s", c.took, got, c.pause)
		}
	}
}

func TestDeadRowsSlowOnlyTheSearchThatPassesThem(t *testing.T) {
	var search unreviewedSearch
	selections := []transport.Selection{{Binding: core.Binding{Queue: "q"}, Held: true}, {Binding: core.Binding{Queue: "q"}}}
	if !search.want(selections) {
		t.Fatal("the first call needs no search")
	}
	search.next().finish(errors.New("down"))
	for range 2 {
		round := search.next()
		round.parts[1].clock = serverTime{began: time.Unix(0, 0), ended: time.Unix(1, 0)}
		round.finish(nil)
	}
	round := search.next()
	if len(round.parts) != 1 || !round.parts[0].held {
		t.Fatalf("the next round has %+v, want only the held jobs", round.parts)
	}
	round.parts[0].found = []string{"q"}
	round.finish(nil)
	if got := search.take(selections); len(got) != 1 || got[0] != 0 || !search.want(selections) {
		t.Errorf("found %v, want the held jobs and then a new search", got)
	}
}

func TestOnlyAQuietWatcherThatListensPollsLessOften(t *testing.T) {
	for _, c := range []struct {
		poll, want  time.Duration
		quietPolls  int
		isListening bool
	}{
		{poll: 200 * time.Millisecond, quietPolls: 50, isListening: true, want: time.Second},
		{poll: 200 * time.Millisecond, quietPolls: 49, isListening: true, want: 200 * time.Millisecond},
		{poll: 200 * time.Millisecond, quietPolls: 50, want: 200 * time.Millisecond},
		{poll: 20 * time.Millisecond, quietPolls: 50, isListening: true, want: 100 * time.Millisecond},
		{poll: time.Minute, quietPolls: 50, isListening: true, want: time.Minute},
	} {
		var w watcher
		w.isListening.Store(c.isListening)
		got := w.longestPause([]*source{{options: Options{Poll: c.poll}}}, c.quietPolls)
		if got != c.want {
			t.Errorf("%+v: the pause is %s", c, got)
		}
	}
}
