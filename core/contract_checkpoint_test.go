package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// longJob does some steps of a second, and saves their number after each.
type longJob struct {
	steps int
	// before may end a run before a step. run counts from 1.
	before func(run, step int) error

	mu     sync.Mutex
	starts []int // the first step of each run
	done   int   // including repeated steps
}

func (j *longJob) handlers() map[string]core.Handler {
	return map[string]core.Handler{"long": j.handle, "short": succeed}
}

func (j *longJob) handle(ctx context.Context, _ *core.Job) error {
	value, err := jobrun.LoadCheckpoint(ctx)
	if err != nil {
		return err
	}
	first, _ := strconv.Atoi(string(value))
	j.mu.Lock()
	j.starts = append(j.starts, first)
	run := len(j.starts)
	j.mu.Unlock()
	for step := first; step < j.steps; step++ {
		if j.before != nil {
			err = j.before(run, step)
		}
		if err != nil {
			return err
		}
		time.Sleep(time.Second)
		j.mu.Lock()
		j.done++
		j.mu.Unlock()
		err = saveNumber(ctx, step+1)
		if err != nil {
			return err
		}
	}
	return nil
}

func saveNumber(ctx context.Context, n int) error {
	return jobrun.SaveCheckpoint(ctx, []byte(strconv.Itoa(n)))
}

// wantStarts checks the first step of each run, and that no step was repeated.
func (j *longJob) wantStarts(s *fixture, want ...int) {
	s.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	if !slices.Equal(j.starts, want) || j.done != j.steps {
		s.Errorf("runs started at %v and did %d steps, want %v and %d", j.starts, j.done, want, j.steps)
	}
}

// wantFirstAttempts checks that no run has used an attempt or a deferral, or has counted a crash.
func (s *fixture) wantFirstAttempts() {
	s.Helper()
	for _, ev := range s.events(eventkind.Started) {
		if ev.Job.Attempt != 1 || ev.Job.Meta.Get("defers") != nil || ev.Job.Meta.Crashes() != 0 {
			s.Errorf("%s ran as attempt %d with %s", ev.Job.ID, ev.Job.Attempt, ev.Job.Meta.JSON())
		}
	}
}

func TestCheckpointTravelsWithEveryKindOfReturnToTheBroker(t *testing.T) {
	cause := errors.New("not now")
	for name, result := range map[string]error{
		"retry": cause, "deferral": core.DeferAfter(time.Second, cause), "postponement": jobresult.Postpone(time.Second, cause),
	} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				// The second run ends before it saves.
				job := &longJob{steps: 5, before: func(run, step int) error {
					if run <= 2 && step == 3 {
						return result
					}
					return nil
				}}
				s.push(envelope("job", "long"))
				s.start(job.handlers())
				s.pass(time.Minute)
				job.wantStarts(s, 0, 3, 3)
				s.wantLast("job", core.OutcomeSuccess)
			})
		})
	}
}

func TestDeadLetterKeepsTheCheckpointByteForByte(t *testing.T) {
	const value = `{"id": 9007199254740993, "z":[1.0,{"a":"\u00e9<>"}], "a":null}`
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("job", "job"))
		var loaded []string
		s.start(map[string]core.Handler{"job": func(ctx context.Context, job *core.Job) error {
			previous, _ := jobrun.LoadCheckpoint(ctx)
			loaded = append(loaded, string(previous))
			if job.Attempt == 1 {
				return errors.Join(errors.New("first"), jobrun.SaveCheckpoint(ctx, []byte(value)))
			}
			return core.Fail(errors.New("second"))
		}})
		s.pass(time.Minute)
		kept := s.dead("job").Job.Checkpoint()
		if !slices.Equal(loaded, []string{"", value}) || string(kept.Value) != value {
			s.Errorf("the runs loaded %q, and the dead letter has %s", loaded, kept.Value)
		}
	})
}

func TestAnotherProgramsMessageKeepsItsCheckpoint(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		job := &longJob{steps: 6, before: func(run, step int) error {
			if run == 2 && step == 4 {
				return errors.New("fails once")
			}
			return nil
		}}
		asLong := decoding(func(context.Context, *core.Origin) (*core.Job, error) {
			return &core.Job{ID: "job", Type: "long", Payload: json.RawMessage(`{}`)}, nil
		})
		s.push("plain text")
		e := s.start(job.handlers(), asLong)
		s.pass(1500 * time.Millisecond)
		_ = e.drain()
		s.start(job.handlers(), asLong)
		s.pass(time.Minute)
		job.wantStarts(s, 0, 2, 4)
	})
}

func TestInvalidCheckpointIsAnErrorThatKeepsThePreviousOne(t *testing.T) {
	largest := `"` + strings.Repeat("x", bounds.MaxCheckpointSize-2) + `"`
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(envelope("job", "job"))
		s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			err := jobrun.SaveCheckpoint(ctx, []byte(largest))
			for _, value := range []string{
				`"secret` + largest[1:], `{"secret":`, `1,"secret":2`, "\"secret\xff\"",
				strings.Repeat("[", bounds.MaxNesting+1) + strings.Repeat("]", bounds.MaxNesting+1),
			} {
				refusal := jobrun.SaveCheckpoint(ctx, []byte(value))
				if !errors.Is(refusal, jobrun.ErrInvalidCheckpoint) || strings.Contains(refusal.Error(), "secret") {
					s.Errorf("saving %.20s returned %v", value, refusal)
				}
			}
			return core.Fail(err)
		}})
		s.pass(time.Second)
		if string(s.dead("job").Job.Checkpoint().Value) != largest {
			s.Error("the dead letter lacks the last valid checkpoint")
		}
	})
}

func TestCheckpointDoesNotMakeAJobTooLarge(t *testing.T) {
	value := []byte(`"` + strings.Repeat("x", 4000) + `"`)
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("job", "job"))
		s.start(map[string]core.Handler{"job": func(ctx context.Context, job *core.Job) error {
			if job.Attempt > 1 {
				return nil
			}
			return jobresult.Retry(jobrun.SaveCheckpoint(ctx, value))
		}}, func(c *core.EngineConfig) { c.MaxSize = 1000 })
		s.pass(time.Minute)
		s.wantOutcomes("job", core.OutcomeRequeued, core.OutcomeSuccess)
	})
}

func TestClearedCheckpointGivesTheRetryAFreshStart(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(`{"jobId":"job","jobType":"job","payload":{},"checkpoint":7}`)
		var loaded []string
		s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			value, _ := jobrun.LoadCheckpoint(ctx)
			loaded = append(loaded, string(value))
			if value == nil {
				return nil
			}
			return jobresult.Retry(jobrun.SaveCheckpoint(ctx, nil))
		}})
		s.pass(time.Minute)
		if !slices.Equal(loaded, []string{"7", ""}) {
			s.Errorf("the runs loaded %q", loaded)
		}
	})
}

func TestJobThatAHandlerPublishesAgainHasNoCheckpoint(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(`{"jobId":"job","jobType":"job","payload":{},"checkpoint":7,"checkpointSaves":3,"other":true}`)
		var copied string
		s.start(map[string]core.Handler{"job": func(ctx context.Context, job *core.Job) error {
			err := saveNumber(ctx, 8)
			copied = string(job.Append(nil))
			return err
		}})
		s.pass(time.Second)
		if strings.Contains(copied, "checkpoint") || !strings.Contains(copied, `"other":true`) {
			s.Errorf("the handler's job is %s", copied)
		}
	})
}

func TestTimeLimitBoundsAStretchWithoutASave(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		job := &longJob{steps: 60, before: func(run, step int) error {
			if run == 1 && step == 30 {
				time.Sleep(1100 * time.Millisecond)
			}
			return nil
		}}
		s.push(envelope("job", "long"))
		s.start(job.handlers(), func(c *core.EngineConfig) { c.Timeout = 2 * time.Second })
		s.pass(2 * time.Minute)
		// The save that comes too late reports the timeout, and still counts.
		job.wantStarts(s, 0, 31)
		s.wantOutcomes("job", core.OutcomeRequeued, core.OutcomeSuccess)
	})
}

func TestJobYieldsWhenItsEngineEndsAndUsesNoAttempt(t *testing.T) {
	for name, end := range map[string]func(*engine){
		"shutdown":  func(e *engine) { e.stop() },
		"wind-down": func(e *engine) { e.WindDown() },
	} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				job := &longJob{steps: 14}
				s.push(envelope("job", "long"))
				for range 4 {
					e := s.start(job.handlers())
					s.pass(2500 * time.Millisecond)
					asked := time.Now()
					end(e)
					<-e.ended
					if time.Since(asked) > time.Second || e.err != nil {
						s.Errorf("the engine ended after %v with %v", time.Since(asked), e.err)
					}
				}
				s.start(job.handlers())
				s.pass(time.Minute)
				job.wantStarts(s, 0, 3, 6, 9, 12)
				s.wantOutcomes("job", append(slices.Repeat([]core.Outcome{core.OutcomeReleased}, 4), core.OutcomeSuccess)...)
				s.wantFirstAttempts()
			})
		})
	}
}

func TestJobsYieldWhenTheirLanesAreRevoked(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		const keys = 8 // enough to use every lane
		job := &longJob{steps: 20}
		for key := range keys {
			s.pushKeyed(strconv.Itoa(key), "long", "job-"+strconv.Itoa(key))
		}
		wide := func(c *core.EngineConfig) { c.Binding.Concurrency = keys }
		s.start(job.handlers(), wide)
		s.pass(2500 * time.Millisecond)
		s.start(job.handlers(), wide)
		s.pass(time.Minute)
		s.want("steps", job.done, keys*job.steps)
		s.want("stale jobs", len(s.events(eventkind.Stale)), 0)
		if len(job.starts) <= keys || len(job.starts) >= 2*keys {
			s.Errorf("runs started at %v, want one more for each job that has moved", job.starts)
		}
		s.wantFirstAttempts()
	})
}

func TestYieldedJobStaysAheadOfItsKey(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		job := &longJob{steps: 5}
		s.pushKeyed("k", "long", "first")
		s.pushKeyed("k", "short", "second")
		e := s.start(job.handlers(), orderedByKey)
		s.pass(1500 * time.Millisecond)
		_ = e.drain()
		s.start(job.handlers(), orderedByKey)
		s.pass(time.Minute)
		job.wantStarts(s, 0, 2)
		s.wantStarts("first", "first", "second")
	})
}

func TestJobYieldsToASuspectThatMustRunAlone(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		job := &longJob{steps: 100}
		s.push(envelope("job", "long"))
		s.start(job.handlers())
		s.pass(1500 * time.Millisecond)
		s.push(withMeta("suspect", "short", `"crashes":1`))
		s.pass(10 * time.Second)
		s.wantLast("suspect", core.OutcomeSuccess)
		s.pass(2 * time.Minute)
		s.want("steps", job.done, job.steps)
		s.wantLast("job", core.OutcomeSuccess)
	})
}

func TestSuspectThatMakesProgressStopsRunningAlone(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		job := &longJob{steps: 300}
		s.push(withMeta("job", "long", `"crashes":1`))
		s.start(job.handlers())
		s.pass(10 * time.Second)
		s.push(envelope("other", "short"))
		s.pass(time.Minute)
		s.wantLast("other", core.OutcomeSuccess)
		s.pass(5 * time.Minute)
		job.wantStarts(s, 0, 60)
	})
}

func TestYieldWithoutProgressOrCauseIsADeferral(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("job", "job"))
		s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			return errors.Join(saveNumber(ctx, 1), core.ErrYield)
		}}, func(c *core.EngineConfig) { c.MaxDefers = 2 })
		s.pass(time.Hour)
		outcomes := s.outcomes("job")
		want := []core.Outcome{core.OutcomeReleased, core.OutcomeDeferred, core.OutcomeDeferred}
		if len(outcomes) < len(want) || !slices.Equal(outcomes[:len(want)], want) {
			s.Errorf("the job had outcomes %v, want %v first", outcomes, want)
		}
		s.wantLast("job", core.OutcomeDead)
	})
}

func TestShutdownDoesNotRequeueAJobWhoseHandlerMayStillSave(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		job := &longJob{steps: 4, before: func(run, step int) error {
			if run == 1 && step == 1 {
				time.Sleep(time.Minute) // ignores its context
			}
			return nil
		}}
		s.push(envelope("job", "long"))
		e := s.start(job.handlers(), func(c *core.EngineConfig) { c.ShutdownTimeout = time.Second })
		s.pass(1500 * time.Millisecond)
		e.stop()
		s.pass(50 * time.Second)
		s.want("ready jobs", len(s.m.Held(queue).Ready), 0)
		s.want("warnings", s.logs("checkpoint.awaited"), 1)
		<-e.ended
		s.start(job.handlers())
		s.pass(time.Minute)
		job.wantStarts(s, 0, 2)
		s.wantFirstAttempts()
	})
}

func TestAbandonedRunKeepsItsCheckpointAndCannotSaveAgain(t *testing.T) {
	for name, c := range map[string]struct {
		end     func(*engine)
		outcome core.Outcome
	}{
		"time limit":                 {func(*engine) {}, core.OutcomeRequeued},
		"time limit during shutdown": {func(e *engine) { e.stop() }, core.OutcomeReleased},
		"abort":                      {func(e *engine) { e.Abort() }, core.OutcomeReleased},
	} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				late := make(chan error, 1)
				resumed := make(chan string, 1)
				handlers := map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
					value, _ := jobrun.LoadCheckpoint(ctx)
					if value != nil {
						resumed <- string(value)
						return nil
					}
					_ = saveNumber(ctx, 1)
					time.Sleep(time.Minute)
					late <- saveNumber(ctx, 2)
					return nil
				}}
				s.push(envelope("job", "job"))
				e := s.start(handlers, func(c *core.EngineConfig) {
					c.Timeout = 10 * time.Second
					c.ShutdownTimeout = time.Second
				})
				s.pass(time.Second)
				c.end(e)
				err := <-late
				s.start(handlers)
				value := <-resumed
				if !errors.Is(err, jobrun.ErrLost) || value != "1" {
					s.Errorf("the late save returned %v, and the next run loaded %s", err, value)
				}
				s.pass(time.Second)
				s.wantOutcomes("job", c.outcome, core.OutcomeSuccess)
			})
		})
	}
}

func TestRunThatHasLostItsJobCannotSave(t *testing.T) {
	onBroker(t, shapes.Leased(), func(s *fixture) {
		refusal := make(chan error, 1)
		var first sync.Once
		s.push(envelope("job", "job"))
		e := s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			first.Do(func() {
				<-ctx.Done()
				saveErr := saveNumber(ctx, 1)
				kept, err := jobrun.LoadCheckpoint(ctx)
				if kept != nil || err != nil {
					s.Errorf("the refused save has left the checkpoint %s: %v", kept, err)
				}
				refusal <- saveErr
			})
			return nil
		}})
		s.pass(time.Second)
		e.d.Expire()
		err := <-refusal
		if !errors.Is(err, jobrun.ErrLost) {
			s.Errorf("the save returned %v", err)
		}
	})
}

func TestWaitingForTheCheckpointNeedsAStore(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(envelope("job", "job"))
		s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			err := jobrun.AwaitCheckpoint(ctx, saveNumber(ctx, 1))
			if !errors.Is(err, errors.ErrUnsupported) {
				s.Errorf("waiting returned %v", err)
			}
			return nil
		}})
		s.pass(time.Second)
		s.wantOutcomes("job", core.OutcomeSuccess)
	})
}

func TestEachJobOfABulkCallHasItsOwnCheckpoint(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		loaded := map[string]string{}
		rig := &bulkRig{BulkOptions: core.BulkOptions{Size: 3}}
		rig.handle = func(ctx context.Context, jobs rows) error {
			if saveNumber(ctx, 1) == nil {
				s.Error("the context of the whole call has saved a checkpoint")
			}
			for _, job := range jobs {
				value, _ := jobrun.LoadCheckpoint(job.Context())
				loaded[job.Job.ID] = string(value)
			}
			// Only the first job saves, and its yield takes the others along.
			for len(rig.sizes()) == 1 {
				time.Sleep(time.Second)
				err := jobrun.SaveCheckpoint(jobs[0].Context(), []byte(strconv.Quote(jobs[0].Job.ID)))
				if err != nil {
					return err
				}
			}
			return nil
		}
		s.pushJobs(3, "row", "row")
		e := rig.start(s)
		s.pass(2500 * time.Millisecond)
		_ = e.drain()
		rig.start(s)
		s.pass(time.Minute)
		saver := rig.calls[0][0]
		for id, value := range loaded {
			if (value == strconv.Quote(id)) != (id == saver) || (id != saver && value != "") {
				s.Errorf("%s loaded %q, and %s had saved", id, value, saver)
			}
			s.wantOutcomes(id, core.OutcomeReleased, core.OutcomeSuccess)
		}
		s.want("jobs", len(loaded), 3)
	})
}

func FuzzCheckpointInAnEnvelope(f *testing.F) {
	f.Add(`{"jobType":"t"}`, `1`)
	f.Add(`{"jobType":"t","a":{"checkpoint":1},"checkpoint":[2],"\u0063heckpoint":3,"checkpointSaves":"x","z":1}`, `{"checkpoint": "\""}`)
	f.Add(`{"checkpointSaves":1e30,"jobType":"t" , "checkpoint" : null }`, `18446744073709551617`)
	f.Fuzz(func(t *testing.T, body, value string) {
		job, err := core.Decode([]byte(body))
		ctx := core.WithForegroundCheckpoint(t.Context(), core.Checkpoint{})
		if err != nil || jobrun.SaveCheckpoint(ctx, []byte(value)) != nil {
			return
		}
		saved, _ := jobrun.LoadCheckpoint(ctx)
		want := core.Checkpoint{Value: saved, Saves: 2}
		again, err := core.Decode(job.WithCheckpoint(want).Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		got := again.Checkpoint()
		if string(got.Value) != string(want.Value) || got.Saves != want.Saves {
			t.Errorf("the envelope has %s after %d saves, want %s", got.Value, got.Saves, want.Value)
		}
		without := string(job.WithCheckpoint(core.Checkpoint{}).Append(nil))
		rest := string(job.WithCheckpoint(want).WithCheckpoint(core.Checkpoint{}).Append(nil))
		if rest != without {
			t.Errorf("the other members are %s, want %s", rest, without)
		}
	})
}
