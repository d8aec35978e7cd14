package core_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

func TestUnregisteredRetryIsABoundedBackoff(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("ghost", "ghost"))
		s.start(map[string]core.Handler{"good": succeed}, func(c *core.EngineConfig) {
			c.RetryUnregistered = true
			c.MaxDefers = 4
			c.Retry = core.RetryPolicy{Type: core.RetryExponential, MaxAttempts: 3, BaseDelay: time.Second, Multiplier: 2, MaxDelay: 3 * time.Second}
		})
		s.pass(time.Minute)
		s.wantOutcomes("ghost", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDead)
		var delays []time.Duration
		for _, ev := range s.events(eventkind.Finished)[:4] {
			delays = append(delays, ev.Delay)
		}
		if want := []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 3 * time.Second}; !slices.Equal(delays, want) {
			t.Errorf("delays are %v, want %v", delays, want)
		}
		if r := s.dead("ghost"); r.Reason != jobrun.ReasonUnregistered || r.Job.Attempt != 1 {
			t.Errorf("dead letter says %q, attempt %d", r.Reason, r.Job.Attempt)
		}
	})
}

func threeAttempts(c *core.EngineConfig) {
	c.Retry = core.RetryPolicy{Type: core.RetryExponential, MaxAttempts: 3, BaseDelay: time.Second, Multiplier: 2, MaxDelay: time.Minute}
}

func TestAJobWaitsForAHandlerAsLongAsAFailingOneIsRetried(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("ghost", "ghost"))
		s.start(map[string]core.Handler{"good": succeed}, threeAttempts)
		s.pass(2 * time.Second)
		s.wantOutcomes("ghost", core.OutcomeDeferred, core.OutcomeDeferred)
		s.pass(2 * time.Second)
		s.wantOutcomes("ghost", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDead)
	})
}

func TestAJobWithoutAHandlerDoesNotBlockAStrictKey(t *testing.T) {
	onBroker(t, drivertest.Shape{Name: "keyed", Keyed: true}, func(s *fixture) {
		s.push(`{"jobId":"ghost","jobType":"ghost","meta":{"partitionKey":"k"}}`)
		s.push(`{"jobId":"next","jobType":"good","meta":{"partitionKey":"k"}}`)
		s.start(map[string]core.Handler{"good": succeed}, orderedByKey, threeAttempts, func(c *core.EngineConfig) {
			c.Binding.RetryOrder = core.RetryStrict
		})
		s.pass(time.Second / 2)
		s.wantOutcomes("ghost", core.OutcomeDead)
		s.wantOutcomes("next", core.OutcomeSuccess)
	})
}

func TestATypeOfAnotherHostIsDeferredABoundedNumberOfTimesAlsoUnderSkip(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("new", "new"))
		s.push(envelope("foreign", "foreign"))
		s.start(map[string]core.Handler{"good": succeed}, func(c *core.EngineConfig) {
			c.SkipUnregistered = true
			c.MaxDefers = 2
			c.Extensions = append(c.Extensions, core.Extension{HandledElsewhere: func(jobType string, _ bool) (bool, error) { return jobType == "new", nil }})
		})
		s.pass(time.Minute)
		s.wantOutcomes("new", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDead)
		s.wantOutcomes("foreign", core.OutcomeDiscarded)
	})
}

func TestAJobIsNotSkippedWhileItIsUnknownWhoHandlesIt(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		knownAt := time.Now().Add(25 * time.Second)
		isHandled := func(string, bool) (bool, error) {
			if time.Now().Before(knownAt) {
				return false, jobresult.Postpone(10*time.Second, errors.New("the store is down"))
			}
			return false, nil
		}
		s.push(envelope("foreign", "foreign"))
		s.start(map[string]core.Handler{"good": succeed}, func(c *core.EngineConfig) {
			c.SkipUnregistered = true
			c.MaxDefers = 2
			c.Extensions = append(c.Extensions, core.Extension{HandledElsewhere: isHandled})
		})
		s.pass(time.Minute)
		s.wantOutcomes("foreign", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDiscarded)
	})
}

func TestAJobThatIsPostponedBeforeItsTurnBlocksAStrictKey(t *testing.T) {
	for name, extend := range map[string]func(refuse func() error) core.Extension{
		"ghost": func(refuse func() error) core.Extension {
			return core.Extension{HandledElsewhere: func(string, bool) (bool, error) { return false, refuse() }}
		},
		"good": func(refuse func() error) core.Extension {
			return core.Extension{Check: func(_ context.Context, jobs []*core.Job) []error {
				errs := make([]error, len(jobs))
				if jobs[0].ID == "first" {
					errs[0] = refuse()
				}
				return errs
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Shape{Name: "keyed", Keyed: true}, func(s *fixture) {
				until := time.Now().Add(5 * time.Second)
				refuse := func() error {
					if time.Now().Before(until) {
						return jobresult.Postpone(10*time.Second, errors.New("the store is down"))
					}
					return nil
				}
				s.push(`{"jobId":"first","jobType":"` + name + `","meta":{"partitionKey":"k"}}`)
				s.push(`{"jobId":"next","jobType":"good","meta":{"partitionKey":"k"}}`)
				s.start(map[string]core.Handler{"good": succeed}, orderedByKey, func(c *core.EngineConfig) {
					c.SkipUnregistered = true
					c.Binding.RetryOrder = core.RetryStrict
					c.Extensions = append(c.Extensions, extend(refuse))
				})
				s.pass(9 * time.Second)
				if slices.Contains(s.outcomes("next"), core.OutcomeSuccess) {
					s.Error("the next job has overtaken the postponed one")
				}
				s.pass(5 * time.Second)
				if !slices.Contains(s.outcomes("next"), core.OutcomeSuccess) {
					s.Error("the key is still blocked")
				}
			})
		})
	}
}

func TestEarlierDeferralsDoNotShortenTheWaitForAHandler(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(`{"jobId":"ghost","jobType":"ghost","meta":{"deferred":500}}`)
		s.start(map[string]core.Handler{"good": succeed}, threeAttempts)
		s.pass(4 * time.Second)
		s.wantOutcomes("ghost", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDead)
	})
}

func TestAJobThatDoesNotFitWaitsLikeOneWithoutAHandlerButIsNeverSkipped(t *testing.T) {
	misfit := func(context.Context, *core.Job) error { return jobresult.Misfit(errors.New("not a number")) }
	waits := []core.Outcome{core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDead}
	for name, test := range map[string]struct {
		adjust func(*core.EngineConfig)
		want   []core.Outcome
	}{
		"wait": {func(*core.EngineConfig) {}, waits},
		"skip": {func(c *core.EngineConfig) { c.SkipUnregistered = true }, waits},
		"dead": {func(c *core.EngineConfig) { c.FailUnregistered = true }, []core.Outcome{core.OutcomeDead}},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				s.push(envelope("job", "t"))
				s.start(map[string]core.Handler{"t": misfit}, threeAttempts, test.adjust)
				s.pass(time.Minute)
				s.wantOutcomes("job", test.want...)
				if r := s.dead("job"); r.Reason != jobrun.ReasonFailed || r.Job.Attempt != 1 {
					s.Errorf("dead letter says %q, attempt %d", r.Reason, r.Job.Attempt)
				}
			})
		})
	}
}

func TestOnlyAJobThatWouldEndIsWorthAWaitForOtherHosts(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		asked := make(chan bool, 3)
		s.push(envelope("ghost", "ghost"))
		s.start(map[string]core.Handler{"good": succeed}, threeAttempts, extend(core.Extension{HandledElsewhere: func(_ string, isFinal bool) (bool, error) {
			asked <- isFinal
			return false, nil
		}}))
		s.pass(time.Minute)
		if got := []bool{<-asked, <-asked, <-asked}; !slices.Equal(got, []bool{false, false, true}) {
			s.Errorf("isFinal was %v", got)
		}
	})
}
