package incidents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func (s *site) publishExpiring(jobType string, after time.Duration) {
	out := newJob(jobType)
	testenv.Must(s.t, out.Job.Meta.Set("deadline", time.Now().Add(after).Unix()))
	s.operator.Publishers.Publish(s.ctx, "shop", []core.Outgoing{out})
}

// onShopWith has the process shop, and a handler for the type "long".
func onShopWith(t *testing.T, keys string, handler core.Handler, test func(*site)) {
	t.Parallel()
	prepare := func(s *site) { s.handlers["long"] = handler }
	onSite(t, onTables, []process{{name: "shop", keys: "shutdown_timeout: 1s, " + keys}}, prepare, test)
}

// saving saves a checkpoint every five seconds, for ever. Its value grows while advances is set.
func saving(advances *atomic.Bool) core.Handler {
	return func(ctx context.Context, _ *core.Job) error {
		for row := 0; wait.Sleep(ctx, 5*time.Second); {
			if advances.Load() {
				row++
			}
			if err := jobrun.SaveCheckpoint(ctx, fmt.Append(nil, row)); err != nil {
				return err
			}
		}
		return ctx.Err()
	}
}

func TestTypeThatExpiresBehindABacklogIsNamed(t *testing.T) {
	onShopWith(t, "", sleepFor(4*time.Second), func(s *site) {
		s.publish("shop", "long", 60)
		s.every(time.Second, func() {
			s.publish("shop", "long", 1)
			s.publishExpiring("quick", 10*time.Second)
		})
		sim.Advance(110 * time.Second)
		s.expectPosts("opened critical", `of type "quick"`, "passed their deadline", "0 succeeded")
	})
}

func TestFewExpiriesAmongSuccessesAreNoProblem(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		s.every(5*time.Second, func() {
			s.publish("shop", "quick", 10)
			s.publishExpiring("quick", -time.Minute)
		})
		s.expectHealthyFor(2 * time.Minute)
	})
}

func TestTypeIsNamedAmongThousandsInABoundedReport(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		for i := range 2000 {
			s.publishExpiring(fmt.Sprint("shop.", i), -time.Minute)
			if i > 1000 && i%10 == 0 {
				s.publishExpiring("shop.mail", -time.Minute)
			}
		}
		sim.Advance(10 * time.Second)
		s.expectOnly(incident{id: "jobs_failing:shop:shop.mail:expired"}, incident{id: "jobs_failing:shop:(other):expired"})
		records, err := s.operator.Outcomes.Read(s.ctx)
		if err != nil || len(records) > 51*len(s.hosts) {
			t.Errorf("the hosts report %d types: %v", len(records), err)
		}
	})
}

func TestCheckpointIsProgressOnlyIfItChanges(t *testing.T) {
	var advances atomic.Bool
	onShopWith(t, "backlog_warning: 1m", saving(&advances), func(s *site) {
		s.every(5*time.Second, func() { s.publish("shop", "quick", 1) })
		s.publish("shop", "long", 1)
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning", `of type "long"`, "has saved the same checkpoint")
		advances.Store(true)
		sim.Advance(10 * time.Second)
		s.expectHealthyFor(2 * time.Minute)
	})
}

func TestJobThatKeepsYieldingAtOneCheckpointIsNamed(t *testing.T) {
	handler := func(ctx context.Context, _ *core.Job) error {
		wait.Sleep(ctx, 2*time.Second)
		return cmp.Or(jobrun.SaveCheckpoint(ctx, []byte("7")), core.ErrYield)
	}
	onShopWith(t, "backlog_warning: 1m", handler, func(s *site) {
		s.publish("shop", "long", 1)
		sim.Advance(3 * time.Minute)
		s.expectPosts("opened warning", "has saved the same checkpoint")
	})
}

func TestJobsThatSaveCheckpointsMayHoldAllSlots(t *testing.T) {
	var isLong atomic.Bool
	handler := func(ctx context.Context, job *core.Job) error {
		if !isLong.Load() {
			return nil
		}
		return saving(&isLong)(ctx, job)
	}
	onShopWith(t, "", handler, func(s *site) {
		s.publish("shop", "long", 20)
		sim.Advance(10 * time.Second)
		isLong.Store(true)
		s.publish("shop", "long", 4)
		s.expectHealthyFor(7 * time.Minute)
	})
}

func TestJobWithoutATimeLimitThatHangsIsNamedWhileOthersSucceed(t *testing.T) {
	var runs atomic.Int64
	handler := func(ctx context.Context, _ *core.Job) error {
		if runs.Add(1) == 2 {
			<-ctx.Done()
		}
		return nil
	}
	onShopWith(t, "handler_timeout: 0s, backlog_warning: 1m", handler, func(s *site) {
		s.every(5*time.Second, func() { s.publish("shop", "long", 1) })
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning", "has made no progress")
	})
}

func TestSuccessOfOtherJobsExcusesNoEndlessDeferral(t *testing.T) {
	var isStuck atomic.Bool
	handler := func(_ context.Context, job *core.Job) error {
		if job.Meta.Deferred() < 4 {
			return core.DeferAfter(time.Second, nil)
		}
		if isStuck.Load() || job.Meta.Deferred() > 4 {
			return core.DeferAfter(20*time.Second, nil)
		}
		return nil
	}
	onShopWith(t, "backlog_warning: 1m", handler, func(s *site) {
		s.every(2*time.Second, func() { s.publish("shop", "long", 1) })
		s.expectHealthyFor(2 * time.Minute)
		isStuck.Store(true)
		sim.Advance(30 * time.Second)
		isStuck.Store(false)
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning", "keep being deferred")
	})
}

func TestScheduleThatOutrunsALimitIsAWarning(t *testing.T) {
	t.Parallel()
	shop := process{name: "shop", keys: "shutdown_timeout: 1s, concurrency_limit: {limit: 1}", schedule: "{every: 10s, process: shop, type: sync}"}
	onSite(t, onTables, []process{shop}, func(s *site) { s.handlers["sync"] = sleepFor(25 * time.Second) }, func(s *site) {
		s.expectHealthyFor(4 * time.Minute)
		sim.Advance(12 * time.Minute)
		s.expectPosts("opened warning", "their wait keeps growing")
	})
}

func TestColdStartIsPostedOnlyAfterTwoMinutes(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		s.traffic.Go(func() { webhook.Run(s.ctx, s.operator.ForWebhook(), &s.chat) })
		s.stopHosts()
		tomorrow := newJob("quick")
		tomorrow.Delay = 24 * time.Hour
		testenv.Must(t, errors.Join(s.operator.Publishers.Publish(s.ctx, "shop", []core.Outgoing{tomorrow, newJob("quick")})...))
		sim.Advance(45 * time.Second)
		started := s.start("shop")
		sim.Advance(20 * time.Second)
		started.Stop()
		s.expectHealthyFor(5 * time.Minute)
		s.publish("shop", "quick", 1)
		sim.Advance(119 * time.Second)
		s.expectPosts("")
		sim.Advance(15 * time.Second)
		s.expectPosts("opened critical", "no live worker")
	})
}

func TestRunOfARecoveredJobIsNoWait(t *testing.T) {
	var advances atomic.Bool
	advances.Store(true)
	onShopWith(t, "concurrency: 1, backlog_warning: 2m", saving(&advances), func(s *site) {
		s.hosts[1].Stop()
		var connection driver
		doomed := s.startEdited(func(p *sim.Program) { connection = p.Drivers["shop"].(driver) }, "shop")
		s.publish("shop", "long", 2)
		s.expectHealthyFor(6 * time.Minute)
		connection.Crash()
		doomed.Stop()
		s.expectHealthyFor(90 * time.Second)
	})
}

func TestBadDeployAfterARoutineFailureIsPostedWithinTwoMinutes(t *testing.T) {
	var runs atomic.Int64
	var isBroken atomic.Bool
	handler := func(_ context.Context, job *core.Job) error {
		failsByChance := isBroken.Load() && runs.Add(1)%2 == 0
		if job.ID == "bad" || failsByChance {
			return errors.New("undefined method")
		}
		return nil
	}
	onShopWith(t, "", handler, func(s *site) {
		s.every(time.Second, func() { s.publish("shop", "long", 2) })
		bad := newJob("long")
		bad.Job.ID = "bad"
		testenv.Must(t, errors.Join(s.operator.Publishers.Publish(s.ctx, "shop", []core.Outgoing{bad})...))
		sim.Advance(3 * time.Minute)
		s.expectPosts("opened warning", "keeps failing")
		isBroken.Store(true)
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning, worse warning", "are failing")
	})
}

func TestFailuresIncludeTheRetriesThatAreDue(t *testing.T) {
	onShop(t, "retry: {type: fixed, base_delay: 20s}", func(s *site, r *result) {
		r.set(errors.New("HTTP 503"))
		s.publish("shop", "shop.pay", 12)
		sim.Advance(5 * time.Second)
		s.publish("shop", "slow", 8)
		sim.Advance(time.Minute)
		report, err := causes.Failures(s.ctx, s.operator.ForCauses(), causes.FailureQuery{}, nil)
		if err != nil || len(report.Groups) != 1 || report.Groups[0].Due != 12 || report.Groups[0].Held != 0 {
			t.Errorf("got %+v, %v", report, err)
		}
	})
}
