package consume

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
)

func TestWhoAnswersANotification(t *testing.T) {
	const poll = 200 * time.Millisecond
	for name, c := range map[string]struct {
		position  int
		payload   string
		isOwn     bool
		isWoken   bool
		pollAfter time.Duration
	}{
		"preferred":     {position: 1, payload: "q", isWoken: true, pollAfter: followUpDelay},
		"first backup":  {position: 2, payload: "q", pollAfter: 10 * time.Millisecond},
		"last backup":   {position: 499, payload: "q", pollAfter: poll},
		"call for help": {position: 499, payload: helpPrefix + "q", isWoken: true, pollAfter: followUpDelay},
		"own publish":   {position: 1, payload: "q", isOwn: true, pollAfter: followUpDelay},
		"another queue": {payload: "other", pollAfter: poll},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGroup(nil, nil, nil)
			s := &Source{group: g, Binding: core.Binding{Queue: "q"}, options: Timing{Poll: poll}, Woken: make(chan struct{}, 1)}
			s.Idle.Store(true)
			s.wakeOrder.SetPosition(c.position, 500, time.Unix(0, 0))
			g.Sources.add(s)
			began := time.Now()
			g.watcher.notice(c.payload, c.isOwn)
			time.Sleep(time.Millisecond)
			g.watcher.notice("other", false) // It must not put off the poll.
			<-g.watcher.requested.C
			if isWoken := len(s.Woken) > 0; isWoken != c.isWoken || time.Since(began) != c.pollAfter {
				t.Errorf("%s: woken = %v, with a poll after %s", name, isWoken, time.Since(began))
			}
			if polls := g.watcher.alertPolls.Load(); (polls == pollsAfterNotice) != c.isWoken {
				t.Errorf("%s: goes on with %d frequent polls", name, polls)
			}
		})
	}
}
