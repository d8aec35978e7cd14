package incidents

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// redisError is an error reply of Redis.
type redisError string

func (e redisError) Error() string { return string(e) }
func (redisError) RedisError()     {}

// sqlError is an error of PostgreSQL with that SQLSTATE.
type sqlError string

func (e sqlError) Error() string    { return "SQLSTATE " + string(e) }
func (e sqlError) SQLState() string { return string(e) }

// refusingDriver passes every probe, but its publishes end with a result.
type refusingDriver struct {
	driver
	result *result
}

func (d refusingDriver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	port, err := d.driver.OpenPublisher(ctx, b)
	return refusingPort{port, d.result}, err
}

type refusingPort struct {
	core.PublishPort
	result *result
}

func (p refusingPort) Publish(ctx context.Context, messages []core.Message) []error {
	if err := p.result.handle(ctx, nil); err != nil {
		return slices.Repeat([]error{err}, len(messages))
	}
	return p.PublishPort.Publish(ctx, messages)
}

// startPublisher starts a host that publishes a job each second.
func (s *site) startPublisher(r *result) *node {
	n := s.startEdited(func(p *sim.Program) {
		p.Machine = "web-3"
		p.Drivers["other"] = refusingDriver{p.Drivers["other"].(driver), r}
	}, "other")
	s.every(time.Second, func() { n.Service.Publishers.Publish(s.ctx, "other", []core.Outgoing{newJob("quick")}) })
	return n
}

func TestRefusedPublishesCountThoughEveryProbePasses(t *testing.T) {
	onEmptySite(t, func(s *site) {
		var publishes result
		s.startPublisher(&publishes)
		publishes.set(sqlError("53100"))
		sim.Advance(3 * time.Second)
		publishes.set(nil) // The next jobs fit into a page.
		sim.Advance(40 * time.Second)
		s.expectPosts("opened critical", "broker_full", "disk space")
		s.expectListed("host web-3")
		s.expectListed("SQLSTATE 53100")
		sim.Advance(3 * time.Minute)
		s.expectPosts("opened critical, ended critical")
	})
}

func TestFailingPublishesAreAProblemUntilOneSucceeds(t *testing.T) {
	onEmptySite(t, func(s *site) {
		var publishes result
		s.startPublisher(&publishes)
		publishes.set(io.EOF)
		sim.Advance(8 * time.Second)
		s.expectOnly()
		s.awaitProblem(incident{id: "broker_down:other:publish", says: []string{"host web-3", "EOF"}})
		publishes.set(nil)
		sim.Advance(5 * time.Second)
		s.expectOnly()
	})
}

func TestHostThatCannotStoreItsReportPostsAndShowsIt(t *testing.T) {
	t.Parallel()
	onScripts := func(t *testing.T, test func(*testing.T, *wired.World)) {
		wired.Run(t, func(t *testing.T, w *wired.World) {
			w.State = sim.NewScriptStore()
			test(t, w)
		})
	}
	onSite(t, onScripts, nil, func(*site) {}, func(s *site) {
		var publishes result
		n := s.startPublisher(&publishes)
		n.store.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
			writesReport := strings.Contains(calls[0].Key, ":1:{") && len(calls[0].Args) == 3
			if writesReport {
				return sim.ErrInjected
			}
			return apply()
		})
		publishes.set(sqlError("53100"))
		sim.Advance(3 * time.Minute)
		s.expectOnly()
		s.expectPosts("opened critical", "refuses new jobs", "sent by: web-3")
		if own := status.Check(s.ctx, n.Service.ForStatus(), nil); own.Status != status.Critical {
			t.Errorf("the host itself shows %+v", own)
		}
	})
}

func TestHostWhoseJobsFailIsNamedAndDegraded(t *testing.T) {
	onShopWith(t, "", sleepFor(500*time.Millisecond), func(s *site) {
		s.startEdited(func(p *sim.Program) {
			p.Machine = "web-3"
			p.Registry = core.NewRegistry()
			testenv.Must(t, p.Registry.Handle("*", failWith(errors.New("SMTP_URL is not set"))))
		}, "shop")
		s.every(5*time.Second, func() { s.publish("shop", "long", 12) })
		s.awaitProblem(incident{id: "jobs_failing:shop:long", says: []string{"they fail on host web-3 "}, threshold: time.Minute})
		overview, err := status.DescribeHosts(s.ctx, s.operator.ForStatus())
		testenv.Must(t, err)
		for _, h := range overview.Hosts {
			if (h.Health == fleet.HealthDegraded) != (h.Name == "web-3") {
				t.Errorf("host %s is %s", h.Name, h.Health)
			}
		}
	})
}

type cutOffDriver struct{ driver }

func (cutOffDriver) Inspect(context.Context, core.Binding) (core.QueueStats, error) {
	return core.QueueStats{}, io.EOF
}

func TestHostThatIsCutOffSpeaksOnlyForItself(t *testing.T) {
	onEmptySite(t, func(s *site) {
		n := s.startEdited(func(p *sim.Program) {
			p.Machine = "web-3"
			p.Drivers["other"] = cutOffDriver{p.Drivers["other"].(driver)}
		}, "other")
		const text = "host web-3 cannot reach the broker of transport other"
		own := status.Check(s.ctx, n.Service.ForStatus(), nil)
		if own.Status != status.Warning || !strings.Contains(own.Problems[0].Message, text+", while 2 other hosts can") {
			s.t.Errorf("with the store, the host shows %+v", own)
		}
		n.store.Down.Store(true)
		sim.Advance(time.Minute)
		if posts := fmt.Sprintf("%#v", s.chat.all()); !strings.Contains(posts, text+"\n") {
			s.t.Errorf("without the store, the chat has %s", posts)
		}
	})
}

func TestOutageEndsThoughItsHostsAreReplaced(t *testing.T) {
	onEmptySite(t, func(s *site) {
		s.hosts[1].Stop()
		s.failStore(errRefused)
		sim.Advance(time.Minute)
		time.AfterFunc(time.Second, func() { s.failStore(nil) })
		s.hosts[0].Stop()
		sim.Advance(2 * time.Second)
		for range 3 {
			brief := s.start("other")
			sim.Advance(40 * time.Second)
			brief.Stop()
		}
		s.expectChat("open store_down:state", "ended store_down:state")
	})
}

func TestOnlyABlockedEngineNeedsARestart(t *testing.T) {
	onShopWith(t, "handler_timeout: 0s, rate_limit: {limit: 2, burst: 2, per: 1h}", sleepFor(time.Hour), func(s *site) {
		s.stopHosts()
		unblock := make(chan struct{})
		listen := func(e *core.Event) {
			if e.Kind == eventkind.Finished && e.Process == "other" {
				<-unblock
			}
		}
		n := s.startEdited(func(p *sim.Program) {
			p.Features = append(slices.Clip(s.Features), sim.Extending(func(*config.Process) core.Extension { return core.Extension{Listener: listen} }))
		}, s.usual...)
		expect := func(situation, want string) {
			sim.Advance(70 * time.Second)
			got := ""
			for _, p := range n.Manager().Status() {
				if p.NeedsRestart {
					got += p.Name
				}
			}
			if got != want {
				t.Errorf("with %s, %q needs a restart", situation, got)
			}
		}
		s.publish("shop", "long", 1)
		s.publish("shop", "quick", 5)
		expect("a long job and a limit", "")
		s.brokers["shop"].Down()
		n.store.Down.Store(true)
		expect("an outage", "")
		s.brokers["shop"].Up()
		n.store.Down.Store(false)
		testenv.Must(t, n.Manager().Pause(s.ctx, "shop"))
		expect("a pause", "")
		s.publish("other", "quick", 1)
		expect("a listener that hangs", "other")
		close(unblock)
		expect("a listener that has returned", "")
	})
}
