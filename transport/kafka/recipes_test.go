package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

func TestB14_WhatIsDrainedInTimeIsCommittedAndWhatComesLaterIsStale(t *testing.T) {
	t.Parallel()
	const half = 20
	w := newWorld(t, 2, Options{RebalanceTimeout: 4 * time.Second}) // half of it to drain
	for partition := range int32(2) {
		w.push(partition, jobs(2*half)...)
	}
	first, n, _ := w.openWith(&ear{busy: true})
	byLane := map[core.Lane][]*core.Delivery{}
	for _, d := range w.receive(first, 4*half) {
		byLane[d.Lane] = append(byLane[d.Lane], d)
	}
	second, _, _ := w.open()
	var going []*core.Delivery
	eventually(t, "a lane of jobs is announced to go", func() bool {
		for _, lane := range n.given() {
			going = append(going, byLane[lane]...)
		}
		return len(going) > 0
	})
	w.done(first, going[:half]...)
	for lane, stays := range byLane {
		if lane != going[0].Lane {
			w.done(first, stays...) // goes on meanwhile
		}
	}
	<-going[0].Lost
	late := finished(going[half:]...)
	late[0].Verdict, late[0].Next = core.VerdictRetry, late[0].D.Body
	late[1].Verdict, late[1].Dead = core.VerdictDead, &core.DeadRecord{At: time.Now()}
	for _, err := range w.settle(first, late...) {
		if !errors.Is(err, core.ErrStale) {
			t.Errorf("a late result: %v, want ErrStale", err)
		}
	}
	gone, stayed := partitionOf(going[0]), 1-partitionOf(going[0])
	if got, _ := w.committed(w.topic, gone); got.Base != half || len(got.Runs) > 0 {
		t.Errorf("committed is %+v, want the first %d alone, which were finished in time", got, half)
	}
	var refs []string
	again := w.receive(second, half)
	for _, d := range again {
		refs = append(refs, d.Ref)
		if d.Found.N != 0 {
			t.Errorf("%s counts as found %d times: its owner lives", d.Ref, d.Found.N)
		}
	}
	for _, d := range going[half:] {
		if !slices.Contains(refs, d.Ref) {
			t.Errorf("the new owner did not get %s", d.Ref)
		}
	}
	w.done(second, again...)
	<-time.After(quietInterval) // the first owner commits now, if at all
	for number, owner := range map[int32]*source{gone: second, stayed: first} {
		if got, meta := w.committed(w.topic, number); got.Base != 2*half || meta.Owner != owner.owner {
			t.Errorf("of partition %d %+v is committed, by its owner: %v", number, got, meta.Owner == owner.owner)
		}
	}
	if n := len(w.server.Records(t, w.topology().Due())) + len(w.server.Records(t, w.topology().Dead())); n != 0 {
		t.Errorf("late results stored %d records", n)
	}
}

func partitionOf(d *core.Delivery) int32 { return d.Native.(*entry).record.Partition }

func TestB16_ACommitWithoutAnAnswerHoldsUpNoRebalance(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2, Options{RebalanceTimeout: 4 * patience}) // which a commit without an end would use up
	w.push(0, jobs(4)...)
	w.push(1, jobs(4)...)
	first, _, proxy := w.open()
	ds := w.receive(first, 8)
	var stalled atomic.Bool
	stalled.Store(true)
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request == kmsg.OffsetCommit && m.Direction == testproxy.ToClient && stalled.Load() {
			return testproxy.Drop
		}
		return testproxy.Pass
	})
	started := time.Now()
	for _, err := range w.settle(first, finished(ds...)...) {
		if err == nil {
			t.Error("a commit without an answer was reported as done")
		}
	}
	if took := time.Since(started); took > 6*time.Second {
		t.Errorf("the answer came after %s", took)
	}
	joining := time.Now()
	second, _, _ := w.open()
	eventually(t, "the second member owns a partition", func() bool { return len(owns(second)) == 1 })
	if took := time.Since(joining); took > 20*time.Second { // about 8s on an idle machine
		t.Errorf("the second member owned a partition after %s", took)
	} else {
		t.Logf("the second member owned a partition after %s", took)
	}
	stalled.Store(false)
	eventually(t, "everything is committed", func() bool {
		zero, _ := w.committed(w.topic, 0)
		one, _ := w.committed(w.topic, 1)
		return zero.Base == 4 && one.Base == 4
	})
}

func TestB17_ASlowHandlerKeepsItsPartitionAndALostOneIsFenced(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{SessionTimeout: kitSession, RebalanceTimeout: 2 * time.Second})
	w.push(0, job("slow"))
	first := w.work(func(ctx context.Context, _ *core.Job) error {
		select {
		case <-time.After(2*kitSession + time.Second): // beyond all limits
			return nil
		case <-ctx.Done():
			return core.Fail(ctx.Err()) // a result that comes too late
		}
	})
	var joins atomic.Int64
	eventually(t, "the handler runs in a group that is at rest", func() bool {
		described, err := w.admin.DescribeGroups(t.Context(), w.topology().Group)
		group := described[w.topology().Group]
		return err == nil && group.State == "Stable" && len(group.Members) == 2 && first.engine.Running() == 1 && first.engine.Status().Ready
	})
	first.proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request == kmsg.JoinGroup {
			joins.Add(1)
		}
		return testproxy.Pass
	})
	eventually(t, "the handler has ended", func() bool { return len(first.of("slow")) == 1 })
	if n := joins.Load(); n > 0 {
		t.Errorf("the only member joined its group %d times more", n)
	}
	if first.of("slow")[0].cause != nil {
		t.Errorf("the handler of the only member was cancelled: %v", first.of("slow")[0].cause)
	}
	eventually(t, "its result is committed", func() bool {
		got, _ := w.committed(w.topic, 0)
		return got.Base == 1
	})
}

func TestB17_AHandlerThatOutlivesTheDrainIsFencedAndAnotherMemberDoesTheJob(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2, Options{RebalanceTimeout: 2 * time.Second})
	blocks := func(ctx context.Context, _ *core.Job) error {
		<-ctx.Done()
		return core.Fail(ctx.Err())
	}
	w.push(0, job("zero"))
	w.push(1, job("one"))
	first := w.work(blocks)
	eventually(t, "both run", func() bool { return first.engine.Running() == 2 })
	second := w.work(succeed)
	eventually(t, "one handler was cancelled", func() bool { return first.count() == 1 })
	cancelled := time.Now()
	eventually(t, "the second member does one of the jobs", func() bool { return second.count() == 1 })
	eventually(t, "the first member is ready", func() bool { return first.engine.Status().Ready })
	if took := time.Since(cancelled); took > 10*time.Second {
		t.Errorf("the first member was ready after %s", took)
	}
	number := int32(0)
	if len(second.of("one")) == 1 {
		number = 1
	}
	eventually(t, "the job is committed as done", func() bool {
		got, _ := w.committed(w.topic, number)
		return got.Base == 1
	})
	if got, _ := w.committed(w.topic, 1-number); got.Base != 0 {
		t.Errorf("of the other job's partition %+v is committed, and it still runs", got)
	}
	if n := len(w.server.Records(t, w.topology().Dead())) + len(w.server.Records(t, w.topology().Due())); n != 0 {
		t.Errorf("the late result stored %d records", n)
	}
}

func TestB19_ARetryThatWaitsRunsAlthoughItsPartitionMovesAwayAndBack(t *testing.T) {
	t.Parallel()
	for name, leaves := range map[string]time.Duration{"before it is due": time.Second, "after it is due": 3500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const step = 2500 * time.Millisecond
			w := newWorld(t, 2, Options{DelayTiers: []time.Duration{step}})
			first := w.work(succeed)
			eventually(t, "the first member is ready", func() bool { return first.engine.Status().Ready })
			port := w.port()
			delayed := make([]core.Message, 12)
			for i := range delayed {
				delayed[i] = core.Message{Body: []byte(job(fmt.Sprintf("j%d", i))), Key: fmt.Sprintf("k%d", i), Delay: step + 200*time.Millisecond}
			}
			published := time.Now()
			if errs := port.Publish(t.Context(), delayed); errs != nil {
				t.Fatal(errs)
			}
			passing, _, _ := w.open() // hands nothing to anybody
			eventually(t, "the passing member owns half of the partitions where jobs wait", func() bool {
				passing.mu.Lock()
				defer passing.mu.Unlock()
				return len(passing.retries.parts[w.topology().Tier(step)])+len(passing.retries.parts[w.topology().Due()]) == 2
			})
			<-time.After(time.Until(published.Add(leaves)))
			w.close(passing)
			left := time.Now()
			eventually(t, "every job runs", func() bool { return first.count() >= len(delayed) })
			for i := range delayed {
				for _, run := range first.of(fmt.Sprintf("j%d", i)) {
					if early := published.Add(delayed[i].Delay).Sub(run.start); early > 0 {
						t.Errorf("j%d ran %s early", i, early)
					}
					if late := run.start.Sub(left); late > 5*time.Second {
						t.Errorf("j%d ran %s after its partition was back", i, late)
					}
				}
			}
			eventually(t, "nothing is left", func() bool {
				stats, err := w.inspect()
				return err == nil && *stats.Delayed == 0 && *stats.Lag == 0
			})
		})
	}
}

func (w *world) port() core.PublishPort {
	w.Helper()
	d, _ := openDriver(w, w.server, w.options)
	p, err := d.OpenPublisher(w.Context(), w.binding())
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { p.Close(context.Background()) })
	return p
}

func (w *world) inspect() (core.QueueStats, error) {
	d, _ := openDriver(w, w.server, w.options)
	return d.Inspect(w.Context(), w.binding())
}

func TestB20_EveryRetryWaitsItsOwnTimeWhateverWaitsBesideIt(t *testing.T) {
	t.Parallel()
	const long = 2 * patience
	waits := []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}
	for name, tiers := range map[string][]time.Duration{"tiers of these times": append(slices.Clone(waits), long), "the default tiers": tier.Default()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1, Options{DelayTiers: tiers})
			bodies := []string{job("x")}
			for i := range 50 {
				bodies = append(bodies, job(fmt.Sprintf("long%d", i)))
			}
			bodies = append(bodies, job("short"))
			jittered := map[string][]time.Duration{}
			for i := range 20 {
				id := fmt.Sprintf("jittered%d", i)
				bodies = append(bodies, job(id))
				jittered[id] = []time.Duration{waits[0] + rand.N(waits[2])}
			}
			w.push(0, bodies...)
			k := w.work(func(_ context.Context, j *core.Job) error {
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
			eventually(t, "x has run four times, the short one and the jittered ones twice", func() bool { return k.count() >= runs })
			jittered["x"], jittered["short"] = waits, waits[:1]
			for id, want := range jittered {
				runs := k.of(id)
				if len(runs) != len(want)+1 {
					t.Fatalf("%s has run %d times, want %d: those that wait for longer have run once", id, len(runs), len(want)+1)
				}
				for i, wait := range want {
					if gap := runs[i+1].start.Sub(runs[i].end); gap < wait || gap > wait+slack {
						t.Errorf("%s waited %s before attempt %d, want %s to %s", id, gap, i+2, wait, wait+slack)
					}
				}
			}
		})
	}
}

// slack is how late a job may be on a busy machine.
const slack = 3 * time.Second

func TestB22_RecordsThatAreNoJobsBecomeDeadLettersAndHoldUpNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	bad := [][]byte{nil, {}, []byte("{"), {0xff, 0xfe}, []byte("[1]")}
	for _, value := range bad {
		w.produce(record(w.topic, value))
	}
	w.push(0, job("good"))
	k := w.work(succeed)
	eventually(t, "the good job has run and everything is committed", func() bool {
		got, _ := w.committed(w.topic, 0)
		return len(k.of("good")) == 1 && got.Base == int64(len(bad)+1)
	})
	dead := w.server.Records(t, w.topology().Dead())
	if len(dead) != len(bad) || k.count() != 1 {
		t.Fatalf("%d dead letters and %d runs, want %d and 1", len(dead), k.count(), len(bad))
	}
	seen := map[string]string{}
	for _, r := range dead {
		source, _ := message.Header(r, message.HeaderOrigin)
		if reason, _ := message.Header(r, message.HeaderReason); reason != core.ReasonMalformed {
			t.Errorf("the dead letter of %s has the reason %q", source, reason)
		}
		seen[source] = fmt.Sprintf("%q %v", r.Value, r.Value == nil)
	}
	for i, value := range bad {
		if got, want := seen[fmt.Sprintf("%s/0/%d", w.topic, i)], fmt.Sprintf("%q %v", value, value == nil); got != want {
			t.Errorf("the dead letter of offset %d is %s (null?), want %s", i, got, want)
		}
	}
}

func TestB23_ADeadLetterGoesToATopicWithFewerPartitionsAndKeepsItsSource(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 6, Options{})
	w.push(5, job("a"))
	w.work(func(context.Context, *core.Job) error { return core.Fail(errors.New("no")) })
	eventually(t, "the job is settled", func() bool {
		got, _ := w.committed(w.topic, 5)
		return got.Base == 1
	})
	r := w.server.Records(t, w.topology().Dead())[0]
	if source, _ := message.Header(r, message.HeaderOrigin); source != w.topic+"/5/0" {
		t.Errorf("its source is %s", source)
	}
}

func TestB23_ADeadTopicThatIsMissingLeavesTheJobUntilThereIsOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(2)...)
	s, n, _ := w.open()
	ds := w.receive(s, 2)
	w.deleteTopic(w.topology().Dead())
	item := core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonFailed, At: time.Now()}}
	started := time.Now()
	if err := w.settle(s, item)[0]; err == nil {
		t.Fatal("a dead letter was stored in a topic that is not there")
	}
	if took := time.Since(started); took > 2*moveTimeout {
		t.Errorf("the answer came after %s", took)
	}
	if n.now().Ready {
		t.Error("the source says that it is ready while nothing gets through")
	}
	w.done(s, ds[1])
	if got, _ := w.committed(w.topic, 0); got.Base != 0 {
		t.Errorf("committed is %+v, want 0: the job is not settled", got)
	}
	w.server.AddTopic(t, w.topology().Dead(), 1)
	eventually(t, "the dead letter is stored", func() bool { return w.settle(s, item)[0] == nil })
	if n := len(w.server.Records(t, w.topology().Dead())); n != 1 {
		t.Errorf("%d dead letters, want 1", n)
	}
}

func TestB23_ADeadLetterIsStoredOnceItsTopicIsThereWithoutARestart(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	k := w.work(func(_ context.Context, j *core.Job) error {
		if j.ID != "good" {
			return core.Fail(errors.New("no"))
		}
		return nil
	})
	dead := w.topology().Dead()
	w.push(0, job("first")) // so that the client knows the topic
	eventually(t, "a dead letter is stored", func() bool {
		got, _ := w.committed(w.topic, 0)
		return got.Base == 1
	})
	w.deleteTopic(dead)
	w.push(0, job("fails"), job("good"))
	eventually(t, "the engine says what is missing", func() bool {
		status := k.engine.Status()
		return !status.Ready && strings.Contains(status.Reason, dead)
	})
	eventually(t, "the other job is committed above it", func() bool {
		got, _ := w.committed(w.topic, 0)
		return got.Base == 1 && slices.Equal(got.Runs, []offsets.Range{{From: 2, To: 3}})
	})
	w.server.AddTopic(t, dead, 1)
	made := time.Now()
	eventually(t, "the dead letter is stored and committed", func() bool {
		got, _ := w.committed(w.topic, 0)
		return got.Base == 3
	})
	if took := time.Since(made); took > 10*time.Second {
		t.Errorf("it was stored %s after its topic was there", took)
	}
	if n := len(w.server.Records(t, dead)); n != 1 || k.count() != 3 {
		t.Errorf("%d dead letters and %d runs, want 1 and 3", n, k.count())
	}
	eventually(t, "the engine is ready again", func() bool { return k.engine.Status().Ready })
}

func TestB25_CloseEndsAlthoughTheBrokerTellsNoOffsets(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	made, _, _ := w.open() // makes the topics
	w.close(made)
	w.push(0, job("a"))
	d, proxy := openDriver(w, w.server, w.options)
	var asked atomic.Int64
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request != kmsg.ListOffsets {
			return testproxy.Pass
		}
		asked.Add(1)
		return testproxy.Cut
	})
	opened, err := d.OpenSource(t.Context(), w.binding(), &ear{})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the source asks for offsets again", func() bool { return asked.Load() > 2 })
	started := time.Now()
	w.close(opened.(*source))
	if took := time.Since(started); took > 4*time.Second {
		t.Errorf("Close took %s", took)
	}
	if n := asked.Load(); n > 100 {
		t.Errorf("it asked %d times", n)
	}
}

func TestB25_CloseEndsAlthoughNoBrokerAnswers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, job("a"))
	s, _, proxy := w.open()
	w.receive(s, 1)
	proxy.Stall(testproxy.ToClient)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	started := time.Now()
	if err := s.Close(ctx); err == nil {
		t.Error("a close without a last commit says that all is well")
	}
	if took := time.Since(started); took > 4*time.Second {
		t.Errorf("Close took %s", took)
	}
}
