package incidents

import (
	"context"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestIncidentGivesOneProblemAndOneNotification(t *testing.T) {
	t.Parallel()
	for _, i := range incidents {
		t.Run(i.name, func(t *testing.T) {
			t.Parallel()
			play(t, onTablesOrBoth, i)
		})
	}
}

// The default tier runs one pair in forty.
func TestNoIncidentHidesAnother(t *testing.T) {
	t.Parallel()
	for n, first := range incidents {
		for _, second := range incidents[n+1:] {
			name := first.name + "+" + second.name
			sameServer := first.name == "untracked" && second.shared
			if sameServer || first.shared || (!testenv.IsFull() && crc32.ChecksumIEEE([]byte(name))%40 != 0) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				// A slow incident starts first, which saves time.
				if second.threshold > first.threshold && !second.shared {
					play(t, onTables, second, first)
				} else {
					play(t, onTables, first, second)
				}
			})
		}
	}
}

// play starts the incidents one after another, lets them overlap, and then ends them.
func play(t *testing.T, run runner, played ...incident) {
	var processes []process
	active := make([]atomic.Bool, len(played))
	for _, i := range played {
		processes = append(processes, i.process)
	}
	prepare := func(s *site) {
		if len(played) > 1 { // By default, an outage of the tracking store stops the jobs that other incidents need.
			s.Config = strings.Replace(s.Config, "tracking: {", "tracking: {on_outage: run, ", 1)
		}
		for n, i := range played {
			s.handlers[i.name] = func(ctx context.Context, job *core.Job) error {
				if i.fault != nil && active[n].Load() {
					return i.fault(ctx, job)
				}
				return nil
			}
		}
	}
	onSite(t, run, processes, prepare, func(s *site) {
		for _, i := range played {
			if i.interval > 0 {
				s.every(i.interval, func() { s.publish(i.name, i.name, 1) })
			}
		}
		sim.Advance(time.Minute)
		s.expectOnly()

		var ends []func()
		for n, i := range played {
			if i.shared {
				sim.Advance(15 * time.Second) // The other hosts learn what has been announced so far.
			}
			active[n].Store(true)
			if i.begin != nil {
				ends = append(ends, i.begin(s))
			}
			s.awaitProblem(i)
		}
		// This is longer than a time limit, and than the wait before an end is announced.
		sim.Advance(150 * time.Second)
		s.expectOnly(played...)
		if s.chat.count("ended", "") > 0 {
			s.t.Fatalf("an end is announced during the incident: %+v", s.chat.all())
		}

		lingers := time.Duration(0)
		for n, i := range played {
			active[n].Store(false)
			lingers = max(lingers, i.lingers)
		}
		for _, end := range slices.Backward(ends) {
			end()
			sim.Advance(5 * time.Second) // Hosts notice that a server is back.
		}
		s.await(lingers+time.Minute, "the status is ok", func() bool { return status.Check(s.ctx, s.operator.ForStatus(), nil).Status == status.OK })
		sim.Advance(2 * time.Minute)
		s.expectOnly()
		s.expectMessages(played)
	})
}

// awaitProblem allows the problem and its notification one minute beyond the threshold.
func (s *site) awaitProblem(i incident) {
	s.t.Helper()
	deadline := time.Now().Add(i.threshold + time.Minute)
	s.await(time.Until(deadline), i.id+" is listed with "+strings.Join(i.says, ", "), func() bool {
		return slices.ContainsFunc(s.problems(), func(p status.Problem) bool {
			lacks := func(text string) bool { return !strings.Contains(p.Message, text) }
			return strings.HasPrefix(p.ID, i.id) && !slices.ContainsFunc(i.says, lacks) && !lacks(i.quotes)
		})
	})
	s.await(time.Until(deadline)+i.patience, i.id+" is announced", func() bool { return s.chat.count("opened", i.id) > 0 })
}

// expectOnly checks that there is one problem for each incident, and no other.
func (s *site) expectOnly(played ...incident) {
	s.t.Helper()
	summary := status.Check(s.ctx, s.operator.ForStatus(), nil)
	problems := slices.Clone(summary.Problems)
	for _, i := range played {
		kind, _, _ := strings.Cut(i.id, ":")
		n := slices.IndexFunc(problems, func(p status.Problem) bool { return strings.HasPrefix(p.ID, i.id) })
		if n >= 0 {
			problems = slices.Delete(problems, n, n+1)
		} else if !played[len(played)-1].shared || !status.MayHaveMissed(summary, kind) {
			s.t.Fatalf("%s is not among %+v", i.id, summary)
		}
	}
	if len(problems) > 0 {
		s.t.Fatalf("there are further problems: %+v", problems)
	}
}

func (s *site) expectMessages(played []incident) {
	s.t.Helper()
	expected := 0
	for _, i := range played {
		opened := s.chat.count("opened", i.id)
		ended := s.chat.count("ended", i.id)
		worse := s.chat.count("worse", i.id)
		expected += opened + worse + ended
		for _, m := range s.chat.all() {
			quotesError := i.quotes != "" && strings.Contains(m.Text, i.quotes)
			if quotesError || strings.Contains(m.Text, "a problem of the kind") {
				s.t.Errorf("a post quotes an error, or says nothing: %s", m.Text)
			}
		}
		senders := 1
		if i.shared {
			senders = len(s.connections)
		}
		if opened > senders || worse > 2 || ended != 1 {
			s.t.Errorf("%s has opened %d times, got worse %d times and ended %d times", i.id, opened, worse, ended)
		}
	}
	if all := s.chat.all(); len(all) != expected {
		s.t.Errorf("there are messages about other problems: %+v", all)
	}
}
