package redis

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// announcedJobs are the kinds of job that the server reports to every idle source.
var announcedJobs = map[string]struct {
	change func(*core.Binding)
	// isPushed means that the job bypasses our publisher.
	isPushed bool
	message  core.Message
	// scripts is the most that a job takes if two sources answer.
	scripts int
}{
	// Both sources claim, and the winner claims again.
	"priority": {change: byLevel, message: core.Message{Priority: core.PriorityHigh}, scripts: 3},
	// The publish precedes those claims.
	"keyed": {change: fair, scripts: 1 + 3},
	// Before those claims, both sources read the list, file the job, and read again.
	"keyed, from a list": {change: fair, isPushed: true, scripts: 2*3 + 3},
	// After the publish, both sources promote at once and at the due time. The winner then claims again.
	"delayed": {change: onQueue(queue), message: core.Message{Delay: time.Millisecond}, scripts: 1 + 2*2 + 1},
}

// idleFleet has sources of one queue, each with a driver of its own.
type idleFleet struct {
	*fixture
	sources []*waitingSource
	publish func(id string)
}

func newIdleFleet(w *fixture, kind string, sources int) *idleFleet {
	t := w.T
	jobs := announcedJobs[kind]
	f := &idleFleet{fixture: w}
	options := neverPolls
	options.Block = time.Hour // A source also claims when its wait times out.
	for range sources {
		s, err := f.openWaiting(f.driver(options), jobs.change)
		testenv.Must(t, err)
		f.sources = append(f.sources, s)
	}
	port, err := f.driver(neverPolls).OpenPublisher(t.Context(), binding(jobs.change))
	testenv.Must(t, err)
	f.publish = func(id string) {
		if jobs.isPushed {
			f.push(keyedJob(id))
			return
		}
		message := jobs.message
		message.Body = []byte(keyedJob(id))
		testenv.Must(t, errors.Join(port.Publish(t.Context(), []core.Message{message})...))
	}
	return f
}

// pass publishes jobs, each after the one before it has arrived.
func (f *idleFleet) pass(jobs int) {
	for i := range jobs {
		f.publish(fmt.Sprint("k", i, "-1"))
		f.eventually("the job arrives", func() bool {
			for _, s := range f.sources {
				if len(s.received) > 0 {
					<-s.received
					return true
				}
			}
			return false
		})
	}
}

// delayBackups leaves all jobs to the preferred sources, however slow the machine is.
func (f *idleFleet) delayBackups() {
	for _, s := range f.sources {
		s.leases.WakeOrder.SlowDown(100_000)
	}
	f.eventually("only two sources are preferred", func() bool {
		preferred := 0
		for _, s := range f.sources {
			if s.leases.WakeOrder.Delay(0) == 0 { // The first call makes the source read its position.
				preferred++
			}
		}
		return preferred == 2
	})
}

func TestAJobDoesNotSendEveryIdleSourceToTheServer(t *testing.T) {
	t.Parallel()
	const sources, jobs = 48, 100
	for kind, announced := range announcedJobs {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := newIdleFleet(newFixture(t), kind, sources)
			f.delayBackups()
			f.pass(10) // The server learns the scripts.
			before := callsOf(t.Context(), "evalsha", f.raw)
			f.pass(jobs)
			scripts := callsOf(t.Context(), "evalsha", f.raw) - before
			t.Logf("%d scripts", scripts)
			const lateScripts = 20 // of the earlier jobs, and of a backup that becomes preferred
			if limit := jobs*announced.scripts + lateScripts; scripts > limit {
				t.Errorf("%d jobs have taken %d scripts, want at most %d", jobs, scripts, limit)
			}
		})
	}
}

func TestAJobArrivesAlthoughThePreferredSourcesAreGone(t *testing.T) {
	t.Parallel()
	for kind := range announcedJobs {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := newIdleFleet(newFixture(t), kind, 1)
			f.addSilentSources()
			f.pass(5)
		})
	}
}

// addSilentSources adds the leases of so many sources that the real ones are hardly ever preferred.
func (f *idleFleet) addSilentSources() {
	tomorrow := float64(time.Now().Add(24 * time.Hour).UnixMilli())
	for i := range 500 {
		testenv.Must(f.T, f.raw.ZAdd(f.Context(), f.keys.Leases, z(tomorrow, fmt.Sprint("silent", i))).Err())
	}
}

func TestANormalJobDoesNotOvertakeOneThatIsLeftToThePreferredSources(t *testing.T) {
	t.Parallel()
	f := newIdleFleet(newFixture(t), "priority", 1)
	f.addSilentSources()
	f.pass(2) // The source learns its position.
	source := f.sources[0]
	keys := source.queue.Keys
	high := keys.Lists[keys.ListFor(core.PriorityHigh)-1]
	for round := range 5 {
		f.blocked(1)
		want := []string{job(fmt.Sprint("high", round)), job(fmt.Sprint("first", round)), job(fmt.Sprint("second", round))}
		f.pushTo(high, want[0])
		f.pushTo(keys.Ready, want[1:]...)
		for _, body := range want {
			f.eventually("a job arrives", func() bool { return len(source.received) > 0 })
			if got := string((<-source.received).Body); got != body {
				t.Fatalf("received %s, want %s", got, body)
			}
		}
	}
}

func TestAJobThatGivesWayArrivesOnceAfterALostReply(t *testing.T) {
	t.Parallel()
	for name, isLoaded := range map[string]bool{"the script has run": true, "it has not run": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			proxy := w.proxied()
			f := newIdleFleet(w, "priority", 1)
			f.addSilentSources()
			f.pass(2) // The source learns its position.
			testenv.Must(t, f.raw.ScriptFlush(t.Context()).Err())
			if isLoaded {
				testenv.Must(t, script.GiveWay.Load(t.Context(), f.raw).Err())
			}
			var isLost atomic.Bool
			proxy.LoseReplies(script.GiveWay.Hash(), 1, func() { isLost.Store(true) })

			// In a round in which the source answers the priority job first, no job gives way.
			round := 0
			f.eventually("a reply is lost", func() bool {
				round++
				f.passPair(round)
				return isLost.Load()
			})
			f.passPair(0) // A copy would arrive before these.
		})
	}
}

// passPair expects the first source to receive a priority job and a normal one, in any order.
func (f *idleFleet) passPair(round int) {
	source := f.sources[0]
	keys := source.queue.Keys
	want := []string{job(fmt.Sprint("high", round)), job(fmt.Sprint("normal", round))}
	f.blocked(1)
	f.pushTo(keys.Lists[keys.ListFor(core.PriorityHigh)-1], want[0])
	f.pushTo(keys.Ready, want[1])
	f.eventually("both jobs arrive", func() bool { return len(source.received) >= len(want) })
	got := bodies([]*core.Delivery{<-source.received, <-source.received})
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.Fatalf("received %q, want %q", got, want)
	}
}
