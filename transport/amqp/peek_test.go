package amqp

import (
	"context"
	"fmt"
	"slices"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func bodies[T any](items []T, body func(T) []byte) (all []string) {
	for _, item := range items {
		all = append(all, string(body(item)))
	}
	return all
}

func (w *fixture) peekError(change ...func(*core.Binding)) string {
	w.Helper()
	jobs, err := w.driver().Peek(w.Context(), binding(change...), 1)
	if len(jobs) > 0 || !setuperr.Is(err) {
		w.Errorf("got %d jobs and %v, want a setup error", len(jobs), err)
	}
	return fmt.Sprint(err)
}

func TestPeeksKeepTheMessagesInOrder(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.port()
		sent := bodies(raws(60), func(m amqp091.Publishing) []byte { return m.Body })
		w.push(raws(60)...)
		for _, limit := range []int{20, 3, 1, 10, 100, 5} {
			jobs, err := w.driver().Peek(t.Context(), binding(), limit)
			testenv.Must(w.T, err)
			var got []string
			for _, j := range jobs {
				got = append(got, string(j.Body))
			}
			if !slices.Equal(got, sent[:min(limit, len(sent))]) {
				t.Fatalf("a peek of %d gives %v", limit, got)
			}
		}
		if left := bodies(w.drain(queue), func(m amqp091.Delivery) []byte { return m.Body }); !slices.Equal(left, sent) {
			t.Errorf("the queue has %v", left)
		}
	})
}

func TestPeeksCountNoCrash(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Bindings: []Binding{{Exchange: "amq.topic", Key: "#"}}})
		testenv.Must(w.T, w.driver().ApplyTopology(t.Context(), binding(foreign)))
		w.emit("order.paid", event())
		w.pushTo(retryQueue, named("own"))
		var id string
		for range 22 { // more than RabbitMQ's default delivery limit
			jobs, err := w.driver().Peek(t.Context(), binding(foreign), 5)
			if err != nil || len(jobs) != 2 || !jobs[0].Foreign || jobs[1].Foreign {
				t.Fatalf("got %+v, %v", jobs, err)
			}
			w.isEvent("the peeked message", jobs[0].Delivery().Origin())
			id = w.parse(jobs[0].Delivery()).ID
		}
		k := w.work(w.driver(), binding(), func(_ context.Context, j *core.Job) error {
			if j.Meta.Crashes() > 0 {
				t.Errorf("the job is %s", j.Append(nil))
			}
			return nil
		}, decodeWith(byRoute), func(c *core.EngineConfig) { c.MaxCrashes = 1 })
		eventually(t, "both jobs", func() bool { return k.succeeded() == 2 })
		if runs := k.runs(); !slices.Equal(runs[id], []int{1}) {
			t.Errorf("runs: %v, want one of %s", runs, id)
		}
	})
}

func TestRedeliveriesOfASharedQueueMakeNoSuspects(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Bindings: []Binding{{Exchange: "amq.topic", Key: "#"}}})
		testenv.Must(w.T, w.driver().ApplyTopology(t.Context(), binding(foreign)))
		for i := range 20 {
			w.emit(fmt.Sprint("order.", i), event())
		}
		for range 3 {
			_, err := w.driver().Peek(t.Context(), binding(foreign), 20)
			testenv.Must(w.T, err)
		}
		k := w.work(w.driver(), binding(), func(context.Context, *core.Job) error { return nil }, decodeWith(byRoute))
		eventually(t, "all jobs", func() bool { return k.succeeded() == 20 })
		if suspects, jobs := k.saw(eventkind.Suspect), len(k.runs()); suspects > 0 || jobs != 20 {
			t.Errorf("%d of %d jobs ran alone", suspects, jobs)
		}
	})
}

func TestPeekNeedsOnlyTheSharedQueue(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	w.contains(w.peekError(foreign), `queue "orders" does not exist yet`, "consumer topology apply")
	w.declare(queue, nil)
	w.push(event())
	before := w.diff(binding(foreign))
	jobs, err := w.driver().Peek(t.Context(), binding(foreign), 5)
	if err != nil || len(jobs) != 1 || w.diff(binding(foreign)) != before {
		t.Errorf("got %d jobs, %v, and the topology:\n%s", len(jobs), err, w.diff(binding(foreign)))
	}
}

func TestPeekRefusesAQueueThatItCouldHarm(t *testing.T) {
	t.Parallel()
	for want, args := range map[string]amqp091.Table{
		"drops a message after 20 redeliveries": {"x-queue-type": "quorum"},
		"drops a message after 3 redeliveries":  {"x-queue-type": "quorum", "x-delivery-limit": 3},
		"x-single-active-consumer":              {"x-single-active-consumer": true},
		"auto_delete":                           nil,
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, testrabbit.V4, Options{})
			_, err := w.channel().QueueDeclare(queue, true, args == nil, false, false, args)
			testenv.Must(w.T, err)
			w.push(event())
			w.contains(w.peekError(foreign), want)
			w.contains(w.peekError(inOrder), "ordering: queue")
			if left := w.drain(queue); len(left) != 1 || left[0].Redelivered {
				t.Errorf("the queue changed: %+v", left)
			}
		})
	}
}

func TestPeekSeesADeliveryLimitPolicyAndMissingPermissions(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	w.port()
	w.push(named("a"))
	_, err := w.as("^$", ".*", ".*").Peek(t.Context(), binding(), 1)
	w.contains(fmt.Sprint(err), "may drop them", "management URL")
	w.policy("^orders$", `{"delivery-limit":5}`)
	w.options.Management = w.vhost.Server.Management()
	w.contains(w.peekError(), "after 5 redeliveries")
}
