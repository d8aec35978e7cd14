package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
)

// words decodes a body "TYPE ID [MEMBER JSON]".
func words(_ context.Context, m *core.Origin) (*core.Job, error) {
	parts := strings.Fields(string(m.Body))
	if len(parts) < 2 {
		return nil, errors.New("too few words")
	}
	job := &core.Job{Type: parts[0], ID: parts[1], Optional: parts[0] == "optional"}
	if len(parts) == 4 {
		return job, job.Meta.Set(parts[2], []byte(parts[3]))
	}
	return job, nil
}

func decoding(decode core.DecoderFunc) func(*core.EngineConfig) {
	return func(c *core.EngineConfig) { c.Decoder = decode }
}

// replay publishes a dead letter's job as a replay does.
func (s *fixture) replay(job *core.Job) {
	s.Helper()
	revived, err := deadops.Revive(job, time.Now())
	if err != nil {
		s.Fatal(err)
	}
	s.push(string(revived.Append(nil)))
}

func TestTheOriginReachesEveryAttemptAndTheDeadLetter(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.m.Push(queue, []byte("t a"), core.Header{Name: "crashes", Value: 9})
		var seen []string
		s.start(map[string]core.Handler{"t": func(ctx context.Context, job *core.Job) error {
			seen = append(seen, describeOrigin(core.DeliveredJob(ctx).Origin())+fmt.Sprint(job.Meta.Crashes(), len(core.HeadersFrom(ctx))))
			return errors.New("again")
		}}, decoding(words))
		s.pass(time.Second)
		s.replay(s.dead("a").Job)
		s.pass(time.Second)

		want := describeOrigin(s.dead("a").Job.Origin())
		if !strings.HasPrefix(want, `"t a" null=false "orders" "" `) || !strings.Contains(want, `{"crashes":9}`) {
			s.Errorf("the dead letter has %s", want)
		}
		s.want("runs", len(seen), 6)
		for i, got := range seen {
			if got != want+"0 1" {
				s.Errorf("run %d saw %s", i, got)
			}
		}
	})
}

func TestAnUndecodableMessageReplaysOnceTheDecoderIsRight(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push("single", "t "+strings.Repeat("x", 100))
		first := s.start(map[string]core.Handler{"t": succeed}, decoding(words), func(c *core.EngineConfig) { c.MaxSize = 50 })
		s.pass(time.Second)
		dead := s.m.Held(queue).Dead
		s.want("dead letters", len(dead), 2)
		reasons := map[string]string{}
		for _, record := range dead {
			reasons[record.Reason] = record.Job.Type + ": " + record.Error
			s.replay(record.Job)
		}
		if reasons["malformed"] != "(undecoded): too few words" || reasons["too_large"] != "(undecoded): body has 102 bytes, max_size is 50" {
			s.Errorf("got %q", reasons)
		}
		s.pass(time.Second)
		s.want("dead letters after a replay with the same config", len(s.m.Held(queue).Dead), 4)
		_ = first.drain()

		for _, record := range s.m.Held(queue).Dead[2:] {
			s.replay(record.Job)
		}
		s.start(map[string]core.Handler{"raw": succeed}, decoding(asRaw))
		s.pass(time.Second)
		for _, record := range dead {
			s.wantOutcomes(record.Job.ID, core.OutcomeDead, core.OutcomeDead, core.OutcomeSuccess)
		}
	})
}

func TestAReplayDecodesAgainUnlessThePayloadWasEdited(t *testing.T) {
	t.Parallel()
	past := time.Now().Add(-time.Hour).UnixMilli()
	corrected := func(_ context.Context, m *core.Origin) (*core.Job, error) {
		job := &core.Job{Type: "right", ID: "other", Payload: []byte(`["new"]`)}
		return job, errors.Join(job.Meta.Set("tenant", "new"), job.Meta.Set("deadline", past), job.Meta.Set("dueAt", past))
	}
	failing := func(context.Context, *core.Origin) (*core.Job, error) { return nil, errors.New("another format") }
	for name, c := range map[string]struct {
		decode core.DecoderFunc
		edit   string
		retype bool
		want   string
	}{
		"corrected":      {decode: corrected, want: `right a ["new"] "new" 1 false`},
		"edited":         {decode: corrected, edit: `["edit"]`, want: `wrong a ["edit"] "old" 1 false`},
		"another type":   {decode: corrected, retype: true, want: `next a {} "old" 1 false`},
		"unmapped":       {decode: asRaw, want: `raw a {"value":"wrong a tenant \"old\"","base64":"d3JvbmcgYSB0ZW5hbnQgIm9sZCI="}  1 false`},
		"another format": {decode: failing, want: `wrong a {} "old" 1 false`},
		"no decoder":     {want: `wrong a {} "old" 1 false`},
	} {
		stored := mustParse(t, core.Parser{Decoder: core.DecoderFunc(words)}, &core.Delivery{Body: []byte(`wrong a tenant "old"`)})
		stored.CreatedAt = 1720764000
		_ = stored.Meta.Set("dueAt", 1720764000000)
		if c.edit != "" {
			stored.Payload = []byte(c.edit)
			stored, _ = core.Decode(stored.Append(nil)) // it stays edited in a later dead letter
		}
		if c.retype { // as a handler does that publishes its job again
			stored.Type = "next"
		}
		revived, _ := deadops.Revive(stored, time.Now())
		var parser core.Parser
		if c.decode != nil {
			parser.Decoder = c.decode
		}
		job := mustParse(t, parser, &core.Delivery{Body: revived.Append(nil)})
		_, expires := job.Meta.Deadline()
		due, _ := job.DueAt()
		got := fmt.Sprint(job.Type, " ", job.ID, " ", string(job.Payload), " ", string(job.Meta.Get("tenant")), " ", job.Meta.Replayed(), expires)
		if got != c.want || job.CreatedAt != 1720764000 || due.UnixMilli() <= past {
			t.Errorf("%s: got %s", name, job.Append(nil))
		}
	}
}

func TestAnUndecodedMessageRunsOnAProcessWithoutADecoder(t *testing.T) {
	t.Parallel()
	carried := func(body string) *core.Delivery {
		return &core.Delivery{Body: core.Undecoded(&core.Origin{Body: []byte(body), Route: "r"}, "fallback").Append(nil)}
	}
	wrapped := mustParse(t, core.Parser{DefaultJobType: "plain"}, carried("text"))
	own := mustParse(t, core.Parser{}, carried(envelope("own", "t")))
	again, err := core.Parser{}.Parse(t.Context(), carried("text"))
	if wrapped.ID != "fallback" || string(wrapped.Payload) != `{"value":"text"}` || wrapped.Origin().Route != "r" || own.ID != "own" {
		t.Errorf("got %s and %s", wrapped.Append(nil), own.Append(nil))
	}
	if err == nil || again.Type != core.TypeUndecoded {
		t.Errorf("got %s, %v", again.Append(nil), err)
	}
}

func TestOnlyAForeignDeliveryPassesAnEnvelopeToTheDecoder(t *testing.T) {
	t.Parallel()
	body := []byte(`{"v":1,"jobId":"a","jobType":"t","meta":{"crashes":9,"workflowId":"w"}}`)
	parser := core.Parser{Decoder: asRaw}
	foreign := mustParse(t, parser, &core.Delivery{Body: body, Foreign: true})
	own := mustParse(t, parser, &core.Delivery{Body: body})
	if foreign.Type != "raw" || string(foreign.Meta.JSON()) != "{}" || own.Type != "t" || own.Origin() != nil {
		t.Errorf("got %s and %s", foreign.Append(nil), own.Append(nil))
	}
}

func TestMessagesWaitInOrderWhileTheDecoderIsUnavailable(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		var up atomic.Bool
		var calls atomic.Int64
		s.push("t 1", "t new", "t 3")
		e := s.start(map[string]core.Handler{"t": succeed}, decoding(func(ctx context.Context, m *core.Origin) (*core.Job, error) {
			calls.Add(1)
			if string(m.Body) == "t new" && !up.Load() {
				return nil, fmt.Errorf("%w: the registry is down", core.ErrDecodeLater)
			}
			return words(ctx, m)
		}), func(c *core.EngineConfig) { c.Binding.Concurrency = 1 })
		s.pass(time.Minute)
		if status := e.Status(); status.Ready || !strings.Contains(status.Reason, "the registry is down") || calls.Load() > 200 {
			s.Errorf("status %+v after %d calls", status, calls.Load())
		}
		s.wantOutcomes("new")

		up.Store(true)
		s.pass(2 * time.Second)
		for _, ev := range s.events(eventkind.Started) {
			if ev.Job.Attempt != 1 || ev.Job.Meta.Crashes() != 0 {
				s.Errorf("started %s", ev.Job.Append(nil))
			}
		}
		s.want("finished jobs", len(s.events(eventkind.Finished)), 3)
		if !s.m.Capabilities().Lanes {
			s.wantStarts("1", "new", "3")
		}
		if !e.Status().Ready {
			s.Errorf("status %+v", e.Status())
		}
	})
}

func TestAnEngineIsReadyAgainWhenAnotherHasTakenItsUndecodedMessages(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push("t a")
		e := s.start(map[string]core.Handler{"t": succeed}, decoding(func(context.Context, *core.Origin) (*core.Job, error) {
			return nil, core.ErrDecodeLater
		}))
		s.pass(10 * time.Second)
		s.start(map[string]core.Handler{"t": succeed}, decoding(words))
		s.pass(10 * time.Second)
		s.wantOutcomes("a", core.OutcomeSuccess)
		if !e.Status().Ready {
			s.Errorf("status %+v", e.Status())
		}
	})
}

func TestAShutdownInterruptsASlowDecoder(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push("t a")
		e := s.start(map[string]core.Handler{"t": succeed}, decoding(func(ctx context.Context, _ *core.Origin) (*core.Job, error) {
			<-ctx.Done()
			return nil, errors.New("rpc error: cancelled")
		}))
		s.pass(time.Second)
		start := time.Now()
		err := e.drain()
		held := s.m.Held(queue)
		if err != nil || time.Since(start) > time.Second || held.Waiting() != 1 || len(held.Dead) != 0 {
			s.Errorf("%v after %s, with %+v", err, time.Since(start), held)
		}
	})
}

func TestADecodedDueTimeDelaysAndADeadlineDiscards(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		due := time.Now().Add(time.Hour)
		s.push(fmt.Sprint("t later dueAt ", due.UnixMilli()), fmt.Sprint("t late deadline ", time.Now().UnixMilli()-1))
		s.start(map[string]core.Handler{"t": succeed}, decoding(words))
		s.pass(2 * time.Hour)
		s.wantOutcomes("late", core.OutcomeDiscarded)
		s.wantOutcomes("later", core.OutcomeDeferred, core.OutcomeSuccess)
		started := s.events(eventkind.Started)[0]
		if !started.Time.Equal(due) || started.Job.Attempt != 1 || started.Job.Meta.Deferred() != 0 {
			s.Errorf("started %s at %s", started.Job.Append(nil), started.Time)
		}
	})
}

func TestAMessageThatIsNotDueDoesNotBlockAStrictKey(t *testing.T) {
	onBroker(t, drivertest.Shape{Name: "keyed", Keyed: true}, func(s *fixture) {
		s.push(fmt.Sprint("t later dueAt ", time.Now().Add(time.Hour).UnixMilli()), "t next")
		decode := func(ctx context.Context, m *core.Origin) (*core.Job, error) {
			job, err := words(ctx, m)
			return job, errors.Join(err, job.Meta.Set("partitionKey", "k"))
		}
		strict := func(c *core.EngineConfig) { c.Binding.RetryOrder = core.RetryStrict }
		s.start(map[string]core.Handler{"t": succeed}, decoding(decode), orderedByKey, strict)
		s.pass(time.Minute)
		s.wantStarts("next")
		s.pass(time.Hour)
		s.wantStarts("next", "later")
	})
}

func TestAMessageWaitsUntilItIsDueBeforeItNeedsAHandler(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(fmt.Sprint("t later dueAt ", time.Now().Add(time.Hour).UnixMilli()))
		old := s.start(map[string]core.Handler{"other": succeed}, decoding(words), func(c *core.EngineConfig) { c.RetryUnregistered = true })
		s.pass(time.Minute)
		_ = old.drain()
		s.start(map[string]core.Handler{"t": succeed}, decoding(words))
		s.pass(58 * time.Minute)
		s.wantStarts()
		s.pass(2 * time.Minute)
		s.wantStarts("later")
	})
}

func TestSmallMessagesWithLargePayloadsAreNotAllDecodedAtOnce(t *testing.T) {
	testenv.NotShort(t)
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		large := []byte(`["` + strings.Repeat("x", 600<<10) + `"]`)
		const slots = 4
		var held, most atomic.Int64
		s.start(map[string]core.Handler{"small": work(time.Microsecond), "large": func(context.Context, *core.Job) error {
			held.Add(-1)
			return nil
		}}, func(c *core.EngineConfig) { c.MaxSize, c.Binding.Concurrency = 1<<20, slots }, decoding(func(ctx context.Context, m *core.Origin) (*core.Job, error) {
			job, err := words(ctx, m)
			if job.Type == "large" {
				job.Payload = large
				most.Store(max(most.Load(), held.Add(1)))
			}
			return job, err
		}))
		for _, jobType := range []string{"small", "large"} { // fast jobs enlarge the next batch
			s.m.Pause(queue)
			for i := range 1000 {
				s.push(fmt.Sprint(jobType, " ", i))
			}
			s.m.Resume(queue)
			s.pass(time.Minute)
		}
		s.want("finished jobs", len(s.events(eventkind.Finished)), 2000)
		if most.Load() > slots+64 { // the slots and the least prefetch
			s.Errorf("%d large payloads were in memory", most.Load())
		}
	})
}

func TestSkippedMessagesReachNoStage(t *testing.T) {
	for _, skip := range []bool{true, false} {
		t.Run(fmt.Sprint("skip=", skip), func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				s.push("t handled", "other unknown", "optional hint", envelope("published", "other"))
				var completed atomic.Int64
				s.start(map[string]core.Handler{"t": succeed}, decoding(words), func(c *core.EngineConfig) {
					c.SkipUnregistered = skip
					c.FailUnregistered = !skip
					c.Extensions = []core.Extension{{Stage: &core.Stage{Complete: func(_ context.Context, tickets []*core.Ticket) {
						completed.Add(int64(len(tickets)))
					}}}}
				})
				s.pass(time.Second)
				outcome, seen := core.OutcomeDead, 3
				if skip {
					outcome, seen = core.OutcomeDiscarded, 2 // a published job may have a record
				}
				s.wantOutcomes("handled", core.OutcomeSuccess)
				s.wantOutcomes("hint", core.OutcomeDiscarded)
				s.wantOutcomes("unknown", outcome)
				s.wantOutcomes("published", outcome)
				s.want("completed tickets", int(completed.Load()), seen)
			})
		})
	}
}

func TestAnOptionalJobStaysOptionalInItsEnvelope(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{Decoder: core.DecoderFunc(words)}, &core.Delivery{Body: []byte("optional a")})
	if stored, err := core.Decode(job.Append(nil)); err != nil || !stored.Optional {
		t.Errorf("got %s, %v", job.Append(nil), err)
	}
}

func TestAPoisonMessageBecomesADeadLetterWithItsOriginal(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		if s.m.Capabilities().CrashCount == core.SupportNone {
			s.Skip("the broker reports no crashes")
		}
		s.push("t poison")
		for range 12 {
			e := s.start(map[string]core.Handler{"t": work(time.Hour)}, decoding(words), func(c *core.EngineConfig) { c.MaxCrashes, c.Timeout = 2, -1 })
			s.pass(time.Minute)
			e.crash()
		}
		if dead := s.dead("poison"); dead.Reason != jobrun.ReasonCrashed || string(dead.Job.Origin().Body) != "t poison" {
			s.Errorf("got %s, %s", dead.Reason, dead.Job.Append(nil))
		}
	})
}
