package amqp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
)

// run is one execution of a job.
type run struct {
	attempt int
	at      time.Time
}

// runs records executions by job.
type runs struct {
	mu  sync.Mutex
	all map[string][]run
}

func (r *runs) note(job *core.Job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[string][]run{}
	}
	r.all[job.ID] = append(r.all[job.ID], run{attempt: job.Attempt, at: time.Now()})
}

func (r *runs) of(id string) []run {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all[id])
}

// engine runs jobs until the test ends; it returns once they are fetched.
func (w *fixture) engine(h core.Handler, listeners ...core.Listener) {
	w.Helper()
	registry := core.NewRegistry()
	if err := registry.Handle("*", h); err != nil {
		w.Fatal(err)
	}
	view, err := registry.View(nil)
	if err != nil {
		w.Fatal(err)
	}
	ready := make(chan struct{})
	isReady := sync.OnceFunc(func() { close(ready) })
	listeners = append(listeners, func(e *core.Event) {
		if e.Kind == eventkind.Status && e.Status.Ready {
			isReady()
		}
	})
	engine, err := core.NewEngine(core.EngineConfig{
		Transport: "rabbit", Driver: w.driver(), Binding: binding(), Handlers: view,
		Retry: core.RetryPolicy{MaxAttempts: 5, BaseDelay: time.Second}, Timeout: time.Minute, ShutdownTimeout: 5 * time.Second,
		Listeners: listeners, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		w.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- engine.Run(ctx) }()
	w.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			w.Errorf("the engine ended: %v", err)
		}
	})
	select {
	case <-ready:
	case <-time.After(waitTimeout):
		w.Fatal("the engine does not become ready")
	}
}

// named is a job as its producer publishes it.
func named(id string) amqp091.Publishing {
	return amqp091.Publishing{MessageId: id, Body: []byte(job(id)), DeliveryMode: amqp091.Persistent}
}

func TestAShortDelayDoesNotWaitBehindALongerOne(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		o := Options{QueueType: kind, DelayTiers: []time.Duration{time.Second, 2 * time.Second}}
		long, short, n, from, to := 4*time.Second, 500*time.Millisecond, 40, 500*time.Millisecond, 5*time.Second
		if full {
			o.DelayTiers = nil
			long, short, n, from, to = 30*time.Second, time.Second, 200, time.Second, time.Minute
		}
		w := newFixture(t, release, o)
		delays := map[string]time.Duration{"L": long, "S": short}
		ids := []string{"L", "S"}
		for i := range n {
			id := fmt.Sprintf("j%03d", i)
			delays[id] = from + (to-from)*time.Duration(i*37%n)/time.Duration(n)
			ids = append(ids, id)
		}
		var ran runs
		w.engine(func(_ context.Context, job *core.Job) error {
			ran.note(job)
			if job.Attempt == 1 {
				return core.RetryAfter(delays[job.ID], errors.New("not yet"))
			}
			return nil
		})
		for _, id := range ids {
			w.push(named(id))
		}
		eventuallyWithin(t, to+waitTimeout, "every job has run twice", func() bool {
			return !slices.ContainsFunc(ids, func(id string) bool { return len(ran.of(id)) < 2 })
		})
		for _, id := range ids {
			all := ran.of(id)
			waited := all[1].at.Sub(all[0].at)
			if len(all) != 2 || waited < delays[id] || waited > delays[id]+1500*time.Millisecond {
				t.Errorf("%s ran %d times and waited %s of %s", id, len(all), waited, delays[id])
			}
		}
		ladder, err := o.ladder()
		if err != nil {
			t.Fatal(err)
		}
		list := w.vhost.Server.Ctl(t, "list_queues", "-p", w.vhost.Name, "name")
		if n, most := strings.Count(list, queue+".delay"), len(ladder.Steps())+1; n > most {
			t.Errorf("%d delay queues, want at most %d: %s", n, most, list)
		}
	})
}

func TestUnroutableRetryLeavesTheOriginalUnacked(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{time.Second}})
		var ran runs
		var mu sync.Mutex
		var failures []error
		w.engine(func(_ context.Context, job *core.Job) error {
			ran.note(job)
			if job.Attempt == 1 {
				return core.RetryAfter(3*time.Second, errors.New("not yet"))
			}
			return nil
		}, func(e *core.Event) {
			if e.Kind == eventkind.SettleError {
				mu.Lock()
				failures = append(failures, e.Err)
				mu.Unlock()
			}
		})
		if _, err := w.channel().QueueDelete("orders.delay.1s", false, false, false); err != nil {
			t.Fatal(err)
		}
		w.push(named("j"))
		eventually(t, "two tries to store the retry have failed", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(failures) >= 2
		})
		mu.Lock()
		if err := failures[0].Error(); !strings.Contains(err, "orders.delay.1s") {
			t.Errorf("the error is %q, want one that names the queue", err)
		}
		mu.Unlock()
		args := newTopology(binding(), w.options.withDefaults()).DelayQueues()[1].Arguments
		if _, err := w.channel().QueueDeclare("orders.delay.1s", true, false, false, false, args); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the job has run again", func() bool { return len(ran.of("j")) == 2 })
		eventually(t, "nothing is left", func() bool { return w.ready(queue)+w.ready("orders.delay")+w.ready("orders.delay.1s") == 0 })
		if all := ran.of("j"); len(all) != 2 || all[1].attempt != 2 {
			t.Errorf("the job ran as %+v, want attempts 1 and 2", all)
		}
	})
}

func TestUnroutableDueJobStaysInTheDelayQueue(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	s, n := w.open()
	p := w.port()
	if err := s.Stop(t.Context()); err != nil { // or it would declare the queue again
		t.Fatal(err)
	}
	if _, err := w.channel().QueueDelete(queue, false, false, false); err != nil {
		t.Fatal(err)
	}
	w.delayed(p, 300*time.Millisecond)
	eventually(t, "the source says that due jobs reach no queue", func() bool {
		return !n.now().Ready && strings.Contains(n.now().Reason, `there is no queue "orders"`)
	})
	w.close(s)
	eventually(t, "the job is in the delay queue", func() bool { return w.ready("orders.delay") == 1 })
	again, _ := w.open()
	if d := w.receive(again, 1)[0]; d.Charged || d.Found.N != 0 {
		t.Errorf("the job has %d crashes", d.Found.N)
	}
}

// Only at-least-once dead-lettering keeps messages that expire during a broker shutdown. It takes
// effect only with reject-publish and a dead-letter exchange.
func TestTiersOfQuorumQueuesDeadLetterAtLeastOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{DelayTiers: delaytiers.Default()})
	w.open()
	list := w.vhost.Server.Ctl(t, "list_queues", "-p", w.vhost.Name, "name", "arguments")
	n := 0
	for line := range strings.Lines(list) {
		if strings.Contains(line, "orders.delay.") && strings.Contains(line, "at-least-once") && strings.Contains(line, "reject-publish") {
			n++
		}
	}
	if n != 5 {
		t.Errorf("%d tiers dead-letter at least once, want all 5: %s", n, list)
	}
}

// Before 4.0.1, the broker drops a message that reenters a TTL queue listed in its x-death.
func TestRepeatedRetriesAreNotADeadLetterCycle(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{time.Second}})
		var ran runs
		w.engine(func(_ context.Context, job *core.Job) error {
			ran.note(job)
			if job.Attempt < 5 {
				return core.RetryAfter(time.Second, errors.New("again"))
			}
			return nil
		})
		m := named("j")
		m.Expiration = "60000"
		w.push(m)
		eventually(t, "five runs", func() bool { return len(ran.of("j")) == 5 })
		for i, r := range ran.of("j") {
			if i > 0 && r.at.Sub(ran.of("j")[i-1].at) < time.Second {
				t.Errorf("run %d was early", i+1)
			}
			if r.attempt != i+1 {
				t.Errorf("run %d was attempt %d", i+1, r.attempt)
			}
		}
	})
}
