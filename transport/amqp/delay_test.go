package amqp

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
)

// full reports whether the suites run at full size.
var full = os.Getenv("CONSUMER_ACCEPTANCE") == "full"

// port opens a publisher that is closed with the test.
func (w *fixture) port() core.PublishPort {
	w.Helper()
	p, err := w.driver().OpenPublisher(w.Context(), binding())
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if err := p.Close(ctx); err != nil {
			w.Errorf("close the publisher: %v", err)
		}
	})
	return p
}

// delayed publishes one job for each delay and returns when each is due, by id.
func (w *fixture) delayed(p core.PublishPort, delays ...time.Duration) map[string]time.Time {
	w.Helper()
	due := map[string]time.Time{}
	msgs := make([]core.Message, len(delays))
	for i, delay := range delays {
		id := fmt.Sprintf("d%05d-%s", i, delay)
		msgs[i] = core.Message{ID: id, Type: "t", Body: []byte(job(id)), Delay: delay}
	}
	for batch := range slices.Chunk(msgs, 1000) { // each confirm has a time limit
		start := time.Now()
		for _, m := range batch {
			due[m.ID] = start.Add(m.Delay)
		}
		if errs := p.Publish(w.Context(), batch); errs != nil {
			w.Fatal(errors.Join(errs...))
		}
	}
	return due
}

// arrivals receives and settles n jobs and returns their arrival times. within limits each wait.
func (w *fixture) arrivals(s *source, n int, within time.Duration) map[string]time.Time {
	w.Helper()
	came := make(map[string]time.Time, n)
	for len(came) < n {
		ctx, cancel := context.WithTimeout(w.Context(), within)
		ds, err := s.Receive(ctx, 1000)
		now := time.Now()
		cancel()
		if err != nil || len(ds) == 0 {
			w.Errorf("received %d of %d delayed jobs (%v)", len(came), n, err)
			return came
		}
		for _, d := range ds {
			if _, twice := came[d.ID]; twice {
				w.Errorf("job %q came twice", d.ID)
			}
			came[d.ID] = now
		}
		w.done(s, ds...)
	}
	return came
}

// lateness returns the sorted lateness of the jobs, and fails if one is early or missing.
func (w *fixture) lateness(came, due map[string]time.Time) []time.Duration {
	w.Helper()
	late := make([]time.Duration, 0, len(due))
	for id, at := range due {
		now, ok := came[id]
		if !ok {
			w.Errorf("%s did not come", id)
		} else if now.Before(at) {
			w.Errorf("%s came %s early", id, at.Sub(now))
		}
		late = append(late, now.Sub(at))
	}
	slices.Sort(late)
	return late
}

// count counts the events of a kind.
func (e *recorder) count(kind core.EventKind) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, ev := range e.events {
		if ev.Kind == kind {
			n++
		}
	}
	return n
}

func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[(len(sorted)-1)*p/100].Round(time.Millisecond)
}

func TestMixedDelaysHaveNoHeadOfLineBlocking(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		o := Options{QueueType: kind, DelayTiers: []time.Duration{time.Second, 2 * time.Second}}
		delays := []time.Duration{3200, 2000, 1800, 1000, 300, 50}
		bound := time.Second // each would wait longer behind the first
		if full {
			o.DelayTiers = nil
			delays = []time.Duration{75000, 12000, 9000, 1000, 300, 50}
			bound = 100 * time.Millisecond
		}
		for i := range delays {
			delays[i] *= time.Millisecond
		}
		w := newFixture(t, release, o)
		s, n := w.open()
		due := w.delayed(w.port(), delays...)
		late := w.lateness(w.arrivals(s, len(due), delays[0]+waitTimeout), due)
		t.Logf("late: %v", late)
		if worst := late[len(late)-1]; worst > bound {
			t.Errorf("a job was %s late, at most %s is allowed: %v", worst, bound, late)
		}
		eventually(t, "the lateness of every job is reported", func() bool { return n.count(core.EventDelayLate) == len(delays) })
	})
}

func TestDelayUsesTheLargestTierThatFits(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: delaytiers.Default()})
		day := 24 * time.Hour
		start := time.Now()
		w.delayed(w.port(), 365*day, 200*day, day, 90*time.Minute, 11*time.Minute, 59*time.Second, 9*time.Second)
		for name, want := range map[string]int{
			"orders.delay.24h": 3, "orders.delay.1h": 1, "orders.delay.10m": 1, "orders.delay.1m": 0, "orders.delay.10s": 1, "orders.delay": 1,
		} {
			eventually(t, fmt.Sprintf("%d in %s", want, name), func() bool { return w.ready(name) == want })
		}
		ch := w.channel()
		m, ok, err := ch.Get("orders.delay.24h", true)
		if err != nil || !ok {
			t.Fatalf("get: %v %v", ok, err)
		}
		if due := message.Due(&m); due.Before(start.Add(365*day)) || due.After(time.Now().Add(365*day+time.Second)) {
			t.Errorf("x-job-due is %v, want a year from now", m.Headers[message.HeaderDue])
		}
		if m.Expiration != "" {
			t.Errorf("expiration is %q, want none", m.Expiration)
		}
	})
}

func TestAbsurdDueTimeBlocksNoOtherJob(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: delaytiers.Default()})
		s, n := w.open()
		const far, past = math.MaxInt64, math.MinInt64
		for i, due := range []int64{far, past} {
			m := raws(2)[i]
			m.Headers = amqp091.Table{message.HeaderDue: due}
			w.push(m)
			w.pushTo(queue+".delay", m)
		}
		eventually(t, "jobs due in millions of years wait in the largest tier", func() bool { return w.ready("orders.delay.24h") == 2 })
		for _, d := range w.receive(s, 2) {
			if d.Native.(*consume.Delivery).Headers[message.HeaderDue] == int64(far) {
				t.Error("it came early")
			}
			w.done(s, d)
		}
		if n := n.count(core.EventDelayLate); n > 0 {
			t.Errorf("%d jobs count as late because of an invalid due time", n)
		}
	})
}

// Languages without integers send floats, and tools send text.
func TestDueHeaderAcceptsFloatsAndText(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	s, _ := w.open()
	at := time.Now().Add(time.Second).Truncate(time.Millisecond)
	due := map[string]time.Time{}
	for i, value := range []any{float64(at.UnixMilli()), strconv.FormatInt(at.UnixMilli(), 10), []byte(strconv.FormatInt(at.UnixMilli(), 10))} {
		for _, to := range []string{queue, queue + ".delay"} {
			id := fmt.Sprintf("%s-%d", to, i)
			due[id] = at
			m := named(id)
			m.Headers = amqp091.Table{message.HeaderDue: value}
			w.pushTo(to, m)
		}
	}
	w.lateness(w.arrivals(s, len(due), waitTimeout), due)
}

func TestManyJobsDueOverSomeSecondsAreOnTime(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		n, over := 1000, 2*time.Second
		if full {
			n, over = 20_000, 10*time.Second
		}
		w := newFixture(t, release, Options{QueueType: kind, Prefetch: 256})
		s, _ := w.open(func(b *core.Binding) { b.Concurrency = 128 })
		delays := make([]time.Duration, n)
		for i := range delays {
			delays[i] = over/100 + over*time.Duration(i*7919%n)/time.Duration(n)
		}
		p, came := w.port(), make(chan map[string]time.Time, 1)
		go func() { came <- w.arrivals(s, n, waitTimeout) }()
		due := w.delayed(p, delays...)
		late := w.lateness(<-came, due)
		t.Logf("%s %s: %d due over %s: late p50 %s, p99 %s, worst %s", release, kind, n, over, percentile(late, 50), percentile(late, 99), percentile(late, 100))
		if worst := late[len(late)-1]; full && worst > 2*time.Second {
			t.Errorf("a job was %s late, want at most 2s", worst)
		}
		if p50 := percentile(late, 50); full && p50 > 50*time.Millisecond {
			t.Errorf("half of the jobs were more than %s late, want at most 50ms", p50)
		}
		eventually(t, "the delay queue is empty", func() bool { return w.ready("orders.delay") == 0 })
	})
}

// RabbitMQ 3 drops a message whose x-death shows a dead-letter cycle.
func TestDelayedJobPassesItsTiersWithoutBrokerHeaders(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{200 * time.Millisecond, 500 * time.Millisecond}})
		s, _ := w.open()
		w.push(amqp091.Publishing{
			Body: []byte(job("hopper")), Expiration: "60000", Priority: 3, CorrelationId: "c", Type: "t", MessageId: "hopper",
			Headers: amqp091.Table{"tenant": "t1", "x-job-tenant": "t2", "x-death": []any{amqp091.Table{"queue": queue, "reason": "expired", "count": int64(3)}}},
		})
		first := w.receive(s, 1)[0]
		start := time.Now()
		if err := w.settle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: []byte(job("hopper")), Delay: 1900 * time.Millisecond})[0]; err != nil {
			t.Fatal(err)
		}
		second := w.receive(s, 1)[0]
		if took := time.Since(start); took < 1900*time.Millisecond {
			t.Errorf("it came after %s, want not before 1.9s", took)
		}
		m := second.Native.(*consume.Delivery).Delivery
		for name := range m.Headers {
			if !slices.Contains([]string{"tenant", "x-job-tenant", "x-delivery-count", "x-acquired-count"}, name) {
				t.Errorf("header %s is left: %v", name, m.Headers[name])
			}
		}
		if m.Expiration != "" || m.Priority != 3 || m.CorrelationId != "c" || m.Type != "t" || m.MessageId != "hopper" || m.Headers["tenant"] != "t1" || m.Headers["x-job-tenant"] != "t2" {
			t.Errorf("properties changed on the way: %+v", m)
		}
		w.done(s, second)
	})
}

func TestDelayQueuesOfTwoWorkQueuesAreIndependent(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{time.Second}})
		other := func(b *core.Binding) { b.Queue, b.Process = "invoices", "other" }
		s, _ := w.open()
		o, _ := w.open(other)
		start := time.Now()
		for _, in := range []struct {
			s     *source
			queue string
		}{{s, queue}, {o, "invoices"}} {
			ch := w.channel()
			if err := ch.Publish("", in.queue, true, false, amqp091.Publishing{MessageId: in.queue, Body: []byte(job(in.queue))}); err != nil {
				t.Fatal(err)
			}
			d := w.receive(in.s, 1)[0]
			if err := w.settle(in.s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: []byte(job(in.queue)), Delay: time.Second})[0]; err != nil {
				t.Fatal(err)
			}
		}
		for _, in := range []struct {
			s     *source
			queue string
		}{{s, queue}, {o, "invoices"}} {
			d := w.receive(in.s, 1)[0]
			if d.ID != in.queue {
				t.Errorf("queue %s got the job of %s", in.queue, d.ID)
			}
			if took := time.Since(start); took < time.Second {
				t.Errorf("%s came after %s", d.ID, took)
			}
			w.done(in.s, d)
		}
	})
}

func TestInequivalentDelayQueueNamesTheArgument(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{time.Second}})
		args := amqp091.Table{"x-queue-type": string(kind), "x-message-ttl": int64(1500)}
		if _, err := w.channel().QueueDeclare("orders.delay.1s", true, false, false, false, args); err != nil {
			t.Fatal(err)
		}
		_, sourceErr := w.driver().OpenSource(t.Context(), binding(), &recorder{})
		_, portErr := w.driver().OpenPublisher(t.Context(), binding())
		for _, err := range []error{sourceErr, portErr} {
			setup, ok := errors.AsType[*core.SetupError](err)
			if !ok || !strings.Contains(setup.Sentence, "orders.delay.1s") || !strings.Contains(setup.Sentence, "x-") {
				t.Errorf("error is %v, want a SetupError that names orders.delay.1s and the argument", err)
			}
		}
	})
}

func TestAnotherWorkerTakesOverHeldDelayedJobs(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{time.Minute}})
		first, _ := w.open()
		due := w.delayed(w.port(), slices.Repeat([]time.Duration{1500 * time.Millisecond}, 200)...)
		eventually(t, "the first host holds them", func() bool { return len(first.delays.Held()) == len(due) })
		second, _ := w.open()
		w.proxy.Cut() // all channels; any worker may get their jobs
		w.close(first)
		late := w.lateness(w.arrivals(second, len(due), waitTimeout), due)
		t.Logf("late: %s to %s", late[0], late[len(late)-1])
	})
}
