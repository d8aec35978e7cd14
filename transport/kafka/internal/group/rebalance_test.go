package group_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestRevocationCommitsDrainedJobsAndLateResultsAreStale(t *testing.T) {
	t.Parallel()
	const half = 20
	q := testqueue.New(t, 2, kafka.Options{RebalanceTimeout: 4 * time.Second}) // half of it to drain
	for partition := range int32(2) {
		q.Push(partition, testqueue.Jobs(2*half)...)
	}
	first, n, _ := q.OpenWith(&testqueue.Notices{NeverDrain: true})
	byLane := map[core.Lane][]*core.Delivery{}
	for _, d := range q.Receive(first, 4*half) {
		byLane[d.Lane] = append(byLane[d.Lane], d)
	}
	second, _, _ := q.Open()
	var revoked []*core.Delivery
	testqueue.Eventually(t, "a job partition is being revoked", func() bool {
		for _, lane := range n.Revoked() {
			revoked = append(revoked, byLane[lane]...)
		}
		return len(revoked) > 0
	})
	q.Done(first, revoked[:half]...)
	for lane, stays := range byLane {
		if lane != revoked[0].Lane {
			q.Done(first, stays...) // the other partition is unaffected
		}
	}
	<-revoked[0].Lost
	late := testqueue.AllDone(revoked[half:]...)
	late[0].Verdict, late[0].Next = core.VerdictRetry, late[0].D.Body
	late[1].Verdict, late[1].Dead = core.VerdictDead, &core.DeadRecord{At: time.Now()}
	for _, err := range q.Settle(first, late...) {
		if !errors.Is(err, core.ErrStale) {
			t.Errorf("a late result: %v, want ErrStale", err)
		}
	}
	gone, stayed := partitionOf(revoked[0]), 1-partitionOf(revoked[0])
	if got, _ := q.Committed(q.Topic, gone); got.Base != half || len(got.Finished) > 0 {
		t.Errorf("committed %+v, want only the %d drained jobs", got, half)
	}
	var refs []string
	again := q.Receive(second, half)
	for _, d := range again {
		refs = append(refs, d.Ref)
		if d.Found.N != 0 {
			t.Errorf("%s has crash count %d after a rebalance", d.Ref, d.Found.N)
		}
	}
	for _, d := range revoked[half:] {
		if !slices.Contains(refs, d.Ref) {
			t.Errorf("the new owner did not get %s", d.Ref)
		}
	}
	q.Done(second, again...)
	<-time.After(group.IdleCommitInterval) // the first owner commits now, if at all
	for number, owner := range map[int32]*group.Source{gone: second, stayed: first} {
		if got, meta := q.Committed(q.Topic, number); got.Base != 2*half || meta.Owner != owner.ID() {
			t.Errorf("partition %d: committed %+v; by its owner: %v", number, got, meta.Owner == owner.ID())
		}
	}
	if n := len(q.Server.Records(t, q.Topics().Due())) + len(q.Server.Records(t, q.Topics().Dead())); n != 0 {
		t.Errorf("late results stored %d records", n)
	}
}

func partitionOf(d *core.Delivery) int32 { return group.RecordOf(d).Partition }

func TestLostCommitResponseDoesNotBlockARebalance(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{RebalanceTimeout: 4 * testqueue.Timeout}) // a commit without a timeout would block for this long
	q.Push(0, testqueue.Jobs(4)...)
	q.Push(1, testqueue.Jobs(4)...)
	first, _, proxy := q.Open()
	ds := q.Receive(first, 8)
	var stalled atomic.Bool
	stalled.Store(true)
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request == kmsg.OffsetCommit && m.Direction == testproxy.ToClient && stalled.Load() {
			return testproxy.Drop
		}
		return testproxy.Pass
	})
	started := time.Now()
	for _, err := range q.Settle(first, testqueue.AllDone(ds...)...) {
		if err == nil {
			t.Error("settling succeeded without a commit response")
		}
	}
	if took := time.Since(started); took > 6*time.Second {
		t.Errorf("the result took %s", took)
	}
	joining := time.Now()
	second, _, _ := q.Open()
	testqueue.Eventually(t, "the second member owns a partition", func() bool { return len(second.Assigned(q.Topic)) == 1 })
	if took := time.Since(joining); took > 20*time.Second { // about 8s on an idle machine
		t.Errorf("the second member owned a partition after %s", took)
	} else {
		t.Logf("the second member owned a partition after %s", took)
	}
	stalled.Store(false)
	testqueue.Eventually(t, "everything is committed", func() bool {
		zero, _ := q.Committed(q.Topic, 0)
		one, _ := q.Committed(q.Topic, 1)
		return zero.Base == 4 && one.Base == 4
	})
}

func TestHandlerThatOutlivesTheDrainIsFenced(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{RebalanceTimeout: 2 * time.Second})
	blocks := func(ctx context.Context, _ *core.Job) error {
		<-ctx.Done()
		return core.Fail(ctx.Err())
	}
	q.Push(0, testqueue.Job("zero"))
	q.Push(1, testqueue.Job("one"))
	first := q.StartWorker(blocks)
	testqueue.Eventually(t, "both run", func() bool { return first.Engine.Running() == 2 })
	second := q.StartWorker(testqueue.Succeed)
	testqueue.Eventually(t, "one handler was cancelled", func() bool { return first.Count() == 1 })
	cancelled := time.Now()
	testqueue.Eventually(t, "the second member does one of the jobs", func() bool { return second.Count() == 1 })
	testqueue.Eventually(t, "the first member is ready", func() bool { return first.Engine.Status().Ready })
	if took := time.Since(cancelled); took > 10*time.Second {
		t.Errorf("the first member was ready after %s", took)
	}
	number := int32(0)
	if len(second.Runs("one")) == 1 {
		number = 1
	}
	testqueue.Eventually(t, "the job is committed as done", func() bool {
		got, _ := q.Committed(q.Topic, number)
		return got.Base == 1
	})
	if got, _ := q.Committed(q.Topic, 1-number); got.Base != 0 {
		t.Errorf("committed %+v for the partition whose job still runs", got)
	}
	if n := len(q.Server.Records(t, q.Topics().Dead())) + len(q.Server.Records(t, q.Topics().Due())); n != 0 {
		t.Errorf("the late result stored %d records", n)
	}
}

func TestDelayedJobSurvivesReassignment(t *testing.T) {
	t.Parallel()
	for name, leaves := range map[string]time.Duration{"before it is due": time.Second, "after it is due": 3500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const step = 2500 * time.Millisecond
			q := testqueue.New(t, 2, kafka.Options{DelayTiers: []time.Duration{step}})
			first := q.StartWorker(testqueue.Succeed)
			testqueue.Eventually(t, "the first member is ready", func() bool { return first.Engine.Status().Ready })
			port := q.Publisher()
			delayed := make([]core.Message, 12)
			for i := range delayed {
				delayed[i] = core.Message{Body: []byte(testqueue.Job(fmt.Sprintf("j%d", i))), Key: fmt.Sprintf("k%d", i), Delay: step + 200*time.Millisecond}
			}
			published := time.Now()
			if errs := port.Publish(t.Context(), delayed); errs != nil {
				t.Fatal(errs)
			}
			temporary, _, _ := q.Open() // never calls Receive
			testqueue.Eventually(t, "the temporary member owns half of the retry partitions", func() bool {
				return len(temporary.Assigned(q.Topics().Tier(step)))+len(temporary.Assigned(q.Topics().Due())) == 2
			})
			<-time.After(time.Until(published.Add(leaves)))
			q.Close(temporary)
			left := time.Now()
			testqueue.Eventually(t, "every job runs", func() bool { return first.Count() >= len(delayed) })
			for i := range delayed {
				for _, run := range first.Runs(fmt.Sprintf("j%d", i)) {
					if early := published.Add(delayed[i].Delay).Sub(run.Start); early > 0 {
						t.Errorf("j%d ran %s early", i, early)
					}
					if late := run.Start.Sub(left); late > 5*time.Second {
						t.Errorf("j%d ran %s after its partition was back", i, late)
					}
				}
			}
			testqueue.Eventually(t, "nothing is left", func() bool {
				stats, err := q.Inspect()
				return err == nil && *stats.Delayed == 0 && *stats.Lag == 0
			})
		})
	}
}

// Without commits, dispatch would stall, and another crash would repeat the finished jobs.
func TestCommitsContinueWhileARebalanceWaitsForACrashedMember(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{RebalanceTimeout: 20 * time.Second})
	s, _, _ := q.Open()
	q.Push(0, testqueue.Job("a"))
	held := q.Receive(s, 1)
	_, _, proxy := q.Open()
	testqueue.Crash(proxy)
	opened := make(chan core.Source, 1)
	d := q.NewDriver()
	go func() {
		third, err := d.OpenSource(t.Context(), q.Binding(), &testqueue.Notices{})
		if err != nil {
			t.Error(err)
		}
		opened <- third
	}()
	since := time.Now()
	waits := func() bool {
		if !s.Joining() {
			since = time.Now()
		}
		return time.Since(since) > 500*time.Millisecond
	}
	testqueue.Eventually(t, "a rebalance waits", waits)
	q.Done(s, held...)
	if at, _ := q.Committed(q.Topic, 0); at.Base != 1 || !waits() {
		t.Errorf("offset %d is committed, want 1 before the rebalance is over", at.Base)
	}
	if third := <-opened; third != nil {
		q.Close(third)
	}
}
