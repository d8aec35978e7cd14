package integration

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// outage is a fault of a broker, or of the way to it, under load.
type outage struct {
	fault string
	// strike makes the fault, lets it last, and returns when it is over.
	strike func(t *testing.T, o *ordeal)
	link   bool   // the fault is on the way
	says   string // what the worker's log must have of it
	mended bool   // the brokers get over it by themselves: how long that took counts from the start
}

// ordeal is what a fault strikes: a worker under load and its broker.
type ordeal struct {
	*lab
	mortal
	link *testproxy.Proxy // between them, where the fault is there
	addr string           // of the worker's admin address
}

// lasts lets the fault last until the worker says that it is not ready, and a second more.
func (o *ordeal) lasts(t *testing.T) {
	t.Helper()
	awaitReadiness(t, o.addr, http.StatusServiceUnavailable, 30*time.Second)
	<-time.After(time.Second)
	awaitReadiness(t, o.addr, http.StatusServiceUnavailable, time.Second)
}

// TestFaultsOfBrokersUnderLoadLoseNothing prints rows of the table in README.md.
func TestFaultsOfBrokersUnderLoadLoseNothing(t *testing.T) {
	t.Parallel()
	for name, start := range mortals {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := start(t)
			for _, f := range outages {
				t.Run(f.fault, func(t *testing.T) {
					if f.link { // the server does not notice: these run together, after the others
						t.Parallel()
					}
					outlives(t, b.anew(t), f)
				})
			}
		})
	}
	for _, f := range redisOutages {
		t.Run("Redis "+f.fault, func(t *testing.T) {
			t.Parallel()
			outlives(t, newMortalRedis(t, f.args...), f.outage)
		})
	}
	t.Run("RabbitMQ, three nodes", func(t *testing.T) {
		t.Parallel()
		b, f := ledRabbit(t)
		outlives(t, b, f)
	})
}

// outlives strikes a worker under load and wants every job to end as it should.
func outlives(t *testing.T, b mortal, f outage) {
	o := &ordeal{lab: newAdminFor(t, b), mortal: b}
	if f.link {
		o.link = b.proxy(t)
		o.configure(strings.ReplaceAll(o.readConfig(), b.address(), o.link.Addr()))
	}
	version := b.version()
	published := o.lab.push("play", "play.job", 0, 1, func(int) string { return "{}" })
	p := o.start(binaries.worker, nil, "run", "--process=play")
	o.addr = p.adminAddr()
	eventually(t, 30*time.Second, "the worker works", func() bool { return len(o.readLedger()) == 1 })
	if !f.link {
		o.sync(t)
	}
	// The work must outlast the strike: only a worker that has some notices a full disk.
	jobs, ms := sized(600, 6000), sized(80, 25)
	published = append(published, o.lab.push("play", "play.job", 1, jobs, func(i int) string {
		return fmt.Sprintf([...]string{`{"do":["FAIL"],"ms":%d}`, `{"ms":%d}`, `{"do":["RETRY","SUCCESS"],"ms":%d}`, `{"ms":%d}`, `{"do":["DISCARD"],"ms":%d}`, `{"ms":%d}`}[i%6], ms)
	})...)
	eventually(t, 30*time.Second, "the worker is at work", func() bool { return len(o.readLedger()) > 50 })

	struck := time.Now()
	f.strike(t, o)
	over := time.Now()
	said := p.excuse(struck, over, f.says)
	awaitReadiness(t, o.addr, http.StatusOK, 30*time.Second)
	o.awaitEmpty("play", time.Duration(sized(1, 3))*time.Minute)
	p.stop(10 * time.Second)

	h := o.lab.holds("play")
	duplicates := conserve(t, published, h, o.readLedger)
	if _, commits := b.(*kafka); !commits && duplicates > 2*maxInFlight { // Kafka's also depend on how long no commit is answered
		t.Errorf("%d duplicates, at most %d were in flight", duplicates, 2*maxInFlight)
	}
	var dead []string
	for i := 6; i < len(published); i += 6 {
		dead = append(dead, published[i])
	}
	sameIDs(t, "dead letters", onceEach(b, h.dead), dead)
	if h.waiting() > 0 || !strings.Contains(p.stderr.String(), f.says) {
		t.Errorf("%d jobs still wait, or %q is not in the worker's log: %s", h.waiting(), f.says, p.faults())
	}
	back := resumed(o.readLedger(), struck, over).Sub(over)
	if f.mended {
		back += over.Sub(struck)
	}
	tell(f.fault, version, said, len(published), duplicates, back)
}

// resumed is when jobs started again: the end of the longest time without a start, of those
// that began before the fault was over.
func resumed(runs []run, struck, over time.Time) time.Time {
	slices.SortFunc(runs, func(a, b run) int { return cmp.Compare(a.Start, b.Start) })
	last, longest, again := struck, time.Duration(0), struck
	for _, r := range runs {
		start := time.UnixMilli(r.Start)
		if last.After(over) {
			break
		}
		if pause := start.Sub(last); pause > longest {
			longest, again = pause, start
		}
		if start.After(last) {
			last = start
		}
	}
	return again
}

// excuse is the first reason for not being ready that the log has of a time, of those with
// a text in it; "" = none.
func (p *program) excuse(from, to time.Time, text string) string {
	for _, e := range p.entries("process.not_ready") {
		if e.Time.After(from) && e.Time.Before(to) && strings.Contains(e.Reason, text) {
			return e.Reason
		}
	}
	return ""
}

// where are the addresses, ports and names of a test.
var where = regexp.MustCompile(`(,| at)? ?127\.0\.0\.1:\d+(->127\.0\.0\.1:\d+)?|-\d+\b`)

// tell prints a row of the table in README.md. Jobs are lost in none: the test would have
// failed.
func tell(fault, broker, said string, jobs, duplicates int, back time.Duration) {
	said = cmp.Or(where.ReplaceAllString(said, ""), "it stays ready")
	if len(said) > 120 {
		said = said[:120] + "…"
	}
	after := "worked on"
	if back > 0 {
		after = fmt.Sprintf("%.1f s", back.Seconds())
	}
	fmt.Printf("| %s | %s | %s | %d | 0 | %d | %s |\n", fault, broker, said, jobs, duplicates, after)
}
