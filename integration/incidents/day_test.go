package incidents

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// episode is one incident of a day. Its times are minutes from midnight.
type episode struct {
	from, until int
	// id starts the id of its posts.
	id string
	// grace is the minutes for which it must not be posted.
	grace int
	begin func(*day) (end func())
}

// day is a site with ordinary traffic, and with the handlers that its episodes break.
type day struct {
	*site
	orders, crm result
	hangs       atomic.Bool
}

// failing makes a handler fail, and publishes a job for each type every five seconds.
func (d *day) failing(r *result, err error, types ...string) (end func()) {
	r.set(err)
	stop := d.every(5*time.Second, func() {
		for _, jobType := range types {
			d.publish("shop", jobType, 1)
		}
	})
	return func() {
		stop()
		r.set(nil)
	}
}

var episodes = []episode{
	{from: 70, until: 80, id: "jobs_dead:shop:order", begin: func(d *day) func() {
		return d.failing(&d.orders, core.Fail(errors.New("undefined method")), "order")
	}},
	{from: 250, until: 265, id: "jobs_failing:shop:crm.", begin: func(d *day) func() {
		return d.failing(&d.crm, errors.New("HTTP 503"), "crm.a", "crm.b", "crm.c", "crm.d")
	}},
	{from: 255, until: 400, id: "broker_full:other", begin: func(d *day) func() { return switchOn(&d.brokers["other"].full) }},
	{from: 430, until: 440, id: "host_lost", begin: func(d *day) func() {
		looping := d.start("spare")
		stop := d.every(8*time.Second, func() {
			looping.kill()
			looping = d.start("spare")
		})
		return func() {
			stop()
			sim.Advance(20 * time.Second)
			looping.Stop()
		}
	}},
	{from: 500, until: 590, id: "host_lost", begin: func(d *day) func() {
		killHostOf(d.site, "spare")
		return d.runSpareBriefly
	}},
	{from: 550, until: 570, id: "slots_busy:shop", begin: func(d *day) func() {
		end := switchOn(&d.hangs)
		d.publish("shop", "report", 50)
		return end
	}},
	{from: 670, until: 700, id: "broker_down:other", begin: func(d *day) func() {
		d.brokers["other"].Down()
		return d.brokers["other"].Up
	}},
	{from: 790, until: 830, id: "paused:shop", begin: func(d *day) func() {
		_, err := d.operator.Fleet.Pause(d.ctx, "shop")
		testenv.Must(d.t, err)
		return func() {
			_, err := d.operator.Fleet.Resume(d.ctx, "shop")
			testenv.Must(d.t, err)
		}
	}},
	{from: 800, until: 880, id: "no_worker:spare", grace: 2, begin: func(d *day) func() {
		d.publish("spare", "quick", 3)
		return d.runSpareBriefly
	}},
	{from: 970, until: 985, id: "store_down:tracking", begin: func(d *day) func() { return switchOn(&d.recordsDown) }},
	{from: 1090, until: 1150, id: "unknown_queue:shop", begin: func(d *day) func() { return switchOn(&d.brokers["shop"].hasLost) }},
	{from: 1100, until: 1110, id: "jobs_dead:shop:unknown", begin: func(d *day) func() {
		return d.every(10*time.Second, func() { d.publish("shop", "unknown", 2) })
	}},
}

func (d *day) runSpareBriefly() {
	h := d.start("spare")
	sim.Advance(20 * time.Second)
	h.Stop()
}

// liveNormally has a deploy every hour, a third host at noon, a nightly batch, and jobs that wait for a lock or a limit.
func (d *day) liveNormally(minute int) {
	d.publish("shop", "report", 1)
	switch {
	case minute%60 == 45:
		for i, old := range d.hosts {
			d.hosts[i] = d.start(d.usual...)
			old.Stop()
		}
	case minute == 720:
		d.hosts = append(d.hosts, d.start(d.usual...))
	case minute == 780:
		d.hosts[2].Stop()
		d.hosts = d.hosts[:2]
	case minute == 120:
		d.publish("shop", "export", 16)
	case minute == 1200:
		d.publish("shop", "locked", 30)
	case minute == 1270:
		d.publish("limited", "quick", 100)
	}
}

func (d *day) addHandlers(s *site) {
	d.site = s
	s.handlers["order"] = d.orders.handle
	s.handlers["crm.*"] = d.crm.handle
	s.handlers["export"] = sleepFor(70 * time.Second)
	s.handlers["report"] = func(ctx context.Context, _ *core.Job) error {
		if d.hangs.Load() {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	s.handlers["locked"] = func(_ context.Context, job *core.Job) error {
		if job.Attempt < 10 {
			return core.RetryAfter(10*time.Second, errors.New("released"))
		}
		return nil
	}
}

func TestEachIncidentOfADayIsPostedAndNothingElse(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	var d day
	processes := []process{{name: "shop", keys: "unregistered: dead"}, {name: "spare", spare: true}, {name: "limited", keys: "rate_limit: {limit: 5, per: 1m}"}}
	onSite(t, onTables, processes, d.addHandlers, func(s *site) {
		midnight := time.Now()
		at := func(minute int) time.Time { return midnight.Add(time.Duration(minute) * time.Minute) }
		ends := map[int]func(){}
		for minute := range 24 * 60 {
			sim.Advance(time.Until(at(minute)))
			for i, e := range episodes {
				switch minute {
				case e.from:
					ends[i] = e.begin(&d)
				case e.until:
					ends[i]()
				}
			}
			d.liveNormally(minute)
		}
		others := s.chat.all()
		for _, e := range episodes {
			others = checkEpisode(s.t, e.id, at(e.from+e.grace), at(e.until), others)
		}
		for _, m := range others {
			s.t.Errorf("false alarm in minute %.0f: %s", m.at.Sub(midnight).Minutes(), m.Text)
		}
		s.expectOnly()
	})
}

// checkEpisode returns the posts that are about something else.
func checkEpisode(t *testing.T, id string, from, until time.Time, all []message) (others []message) {
	const noticeTime, agingTime, maxPosts = 2 * time.Minute, 30 * time.Minute, 4
	var own []message
	counts := map[string]int{}
	for _, m := range all {
		if strings.HasPrefix(m.ID, id) && m.at.After(from) && m.at.Before(until.Add(agingTime)) {
			own = append(own, m)
			counts[m.Event]++
		} else {
			others = append(others, m)
		}
	}
	t.Log(id, counts)
	isOnce := counts["opened"] == 1 && counts["ended"] == 1
	endsEarly := slices.ContainsFunc(own, func(m message) bool { return m.Event == "ended" && m.at.Before(until) })
	if !isOnce || endsEarly || own[0].at.Sub(from) > noticeTime || len(own)-counts["reminder"] > maxPosts {
		t.Errorf("%s lasted from %s until %s, and has these posts: %#v", id, from, until, own)
	}
	return others
}
