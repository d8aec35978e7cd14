package group_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestRetryDelaysAreIndependent(t *testing.T) {
	t.Parallel()
	const long = 2 * testqueue.Timeout
	waits := []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}
	for name, tiers := range map[string][]time.Duration{"matching tiers": append(slices.Clone(waits), long), "the default tiers": delaytiers.Default()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{DelayTiers: tiers})
			bodies := []string{testqueue.Job("x")}
			for i := range 50 {
				bodies = append(bodies, testqueue.Job(fmt.Sprintf("long%d", i)))
			}
			bodies = append(bodies, testqueue.Job("short"))
			jittered := map[string][]time.Duration{}
			for i := range 20 {
				id := fmt.Sprintf("jittered%d", i)
				bodies = append(bodies, testqueue.Job(id))
				jittered[id] = []time.Duration{waits[0] + rand.N(waits[2])}
			}
			q.Push(0, bodies...)
			k := q.StartWorker(func(_ context.Context, j *core.Job) error {
				switch own := jittered[j.ID]; {
				case j.ID == "x" && j.Attempt <= 3:
					return core.RetryAfter(waits[j.Attempt-1], errors.New("again"))
				case j.ID == "short" && j.Attempt == 1:
					return core.RetryAfter(waits[0], errors.New("again"))
				case own != nil && j.Attempt == 1:
					return core.RetryAfter(own[0], errors.New("again"))
				case own == nil && j.Attempt == 1 && j.ID != "x":
					return core.RetryAfter(long, errors.New("again"))
				}
				return nil
			})
			const runs = 4 + 2 + 50 + 2*20
			testqueue.Eventually(t, "x has run four times, the short one and the jittered ones twice", func() bool { return k.Count() >= runs })
			jittered["x"], jittered["short"] = waits, waits[:1]
			for id, want := range jittered {
				runs := k.Runs(id)
				if len(runs) != len(want)+1 {
					t.Fatalf("%s ran %d times, want %d", id, len(runs), len(want)+1)
				}
				for i, wait := range want {
					if gap := runs[i+1].Start.Sub(runs[i].End); gap < wait || gap > wait+slack {
						t.Errorf("%s waited %s before attempt %d, want %s to %s", id, gap, i+2, wait, wait+slack)
					}
				}
			}
		})
	}
}

// slack is how late a job may be on a busy machine.
const slack = 3 * time.Second

func TestLatenessOfADelayedJobIsReported(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, n, _ := q.Open()
	first := q.Receive(s, 1)[0]
	asked := time.Now()
	const delay = 50 * time.Millisecond
	q.MustSettle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: []byte(testqueue.Job("a")), Delay: delay})
	q.Receive(s, 1)
	came := time.Now()
	if late := n.Lateness(); len(late) != 1 || late[0] < 0 || late[0] > came.Sub(asked)-delay {
		t.Errorf("reported lateness = %v, want one value of at most %s", late, came.Sub(asked)-delay)
	}
}

func TestFinalCommitIncludesPendingForwards(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(context.Context, *group.Source, string){
		"rebalance": func(ctx context.Context, s *group.Source, tier string) { s.RevokeRetryTopic(ctx, tier) },
		"shutdown":  func(ctx context.Context, s *group.Source, _ string) { _ = s.RevokeAllRetryTopics(ctx) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const step = time.Minute
			q := testqueue.New(t, 1, kafka.Options{DelayTiers: []time.Duration{step}})
			s, _, _ := q.Open()
			if errs := q.Publisher().Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("a")), Delay: step + time.Minute}}); errs != nil {
				t.Fatal(errs)
			}
			testqueue.Eventually(t, "the job waits in its tier", func() bool { return s.ExpireDelays() == 1 })
			tier := q.Topics().Tier(step)
			revoke(t.Context(), s, tier)
			if got, _ := q.Committed(tier, 0); got.Base != 1 {
				t.Errorf("committed offset = %d, want 1: the next owner would forward the job again", got.Base)
			}
			if n := len(q.Server.Records(t, tier)); n != 2 {
				t.Errorf("the tier has %d records, want the job and its forwarded copy", n)
			}
		})
	}
}

func TestCrashDuplicatesFewForwards(t *testing.T) {
	t.Parallel()
	const n = 4 * group.MaxUncommittedForwards
	q := testqueue.New(t, 1, kafka.Options{DelayTiers: []time.Duration{time.Second}, SessionTimeout: testqueue.ShortSession})
	set := q.Topics()
	s, _, proxy := q.Open()
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request == kmsg.OffsetCommit && m.Direction == testproxy.ToServer {
			return testproxy.Drop
		}
		return testproxy.Pass
	})
	waiting := make([]*kgo.Record, n)
	for i, body := range testqueue.Jobs(n) {
		waiting[i] = &kgo.Record{Topic: set.Tier(time.Second), Value: []byte(body)}
		message.SetDue(waiting[i], time.Now())
	}
	q.Produce(waiting...)
	moved := func() int { return len(q.Server.Records(t, set.Due())) }
	testqueue.Eventually(t, "records are forwarded", func() bool { return moved() >= group.MaxUncommittedForwards })
	q.ReceiveNothing(s, 500*time.Millisecond) // no reservation can be committed
	testqueue.Crash(proxy)

	s, _, _ = q.Open()
	ids := map[string]bool{}
	for len(ids) < n {
		d := q.Receive(s, 1)[0]
		ids[string(d.Body)] = true
		q.Done(s, d)
	}
	if twice := moved() - n; twice > group.MaxUncommittedForwards {
		t.Errorf("%d of %d records were forwarded twice, want at most %d", twice, n, group.MaxUncommittedForwards)
	}
}

func TestRemovedTiersAreStillConsumed(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{DelayTiers: []time.Duration{700 * time.Millisecond}})
	q.Push(0, testqueue.Job("a"))
	s, _, _ := q.Open()
	d := q.Receive(s, 1)[0]
	due := time.Now().Add(time.Second)
	q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: d.Body, Delay: time.Second})
	q.Close(s)
	q.Options.DelayTiers = []time.Duration{time.Minute}
	s, _, _ = q.Open()
	q.Done(s, q.Receive(s, 1)...)
	if early := time.Until(due); early > 0 {
		t.Errorf("the job came %s early", early)
	}
}
