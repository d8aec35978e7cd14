package amqp

import (
	"context"
	"fmt"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// as returns a driver whose user has these permission patterns.
func (w *fixture) as(configure, write, read string) *Driver {
	w.Helper()
	limited := *w.vhost
	limited.URL = w.vhost.Limited(w.T, configure, write, read)
	d, err := Open(through(&limited, w.proxy), w.options)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { testenv.Must(w.T, d.Close(context.Background())) })
	return d
}

func TestADeniedPublishNamesThePermission(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{Declare: DeclareNone})
		publisher, err := w.as(`.*`, `^orders`, `.*`).OpenPublisher(t.Context(), binding())
		testenv.Must(t, err)
		defer publisher.Close(t.Context())
		w.contains(fmt.Sprint(publisher.Publish(t.Context(), []core.Message{{Body: []byte("{}")}})), "amq.default", "the write permission")
	})
}

func TestMinimalPermissionsSuffice(t *testing.T) {
	t.Parallel()
	const own = `^orders(\..+)?$`
	for declare, configure := range map[Declare]string{DeclareAuto: own, DeclarePassive: `^orders(\.(alone\..+|dead|dead\.reader))?$`} {
		for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
			t.Run(fmt.Sprintf("%s-%s", release, declare), func(t *testing.T) {
				t.Parallel()
				w := newFixture(t, release, Options{})
				if declare == DeclarePassive { // the queues already exist
					other, _ := w.open()
					w.close(other)
				}
				w.options.Declare = declare
				w.doesEverything(w.as(configure, `^(amq\.default|orders(\..+)?)$`, own))
			})
		}
	}
}

// doesEverything exercises every permission that a driver needs.
func (w *fixture) doesEverything(d *Driver) {
	w.Helper()
	t := w.T
	s, _ := w.openOn(d)
	port, err := d.OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	if errs := port.Publish(t.Context(), []core.Message{{ID: "a", Type: "t", Body: []byte(job("a"))}, {ID: "b", Type: "t", Body: []byte(job("b")), Delay: time.Minute}}); errs != nil {
		t.Fatal(errs)
	}
	if err := port.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Isolate(t.Context(), w.receive(s, 1)[0], []byte(job("a"))); err != nil {
		t.Fatal(err)
	}
	copied := w.receive(s, 1)[0]
	if err := s.MarkAlone(t.Context(), copied); err != nil {
		t.Fatal(err)
	}
	if err := w.settle(s, core.Settlement{D: copied, Verdict: core.VerdictRetry, Next: []byte(job("a")), Delay: 10 * time.Millisecond})[0]; err != nil {
		t.Fatal(err)
	}
	r := &core.DeadRecord{Error: "why", Reason: "failed", At: unix(1720764000), Queue: queue, Process: "job", Transport: "rabbit"}
	if err := w.settle(s, core.Settlement{D: w.receive(s, 1)[0], Verdict: core.VerdictDead, Dead: r})[0]; err != nil {
		t.Fatal(err)
	}
	dead, err := d.OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	if err := dead.Visit(t.Context(), func(p deadletter.Page) error {
		_, err := p.Remove(t.Context(), p.Entries())
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if n := w.ready(queue + ".dead"); n != 0 {
		t.Errorf("%d dead letters are left", n)
	}
}

func TestIsolatedJobRunsWithoutMarkerPermission(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, release, Options{})
			s, _ := w.openOn(w.as(`^orders(\.d.+)?$`, `.*`, `.*`))
			w.push(amqp091.Publishing{Body: []byte(job("a")), DeliveryMode: amqp091.Persistent})
			if _, err := s.Isolate(t.Context(), w.receive(s, 1)[0], []byte(job("a"))); err != nil {
				t.Fatal(err)
			}
			copied := w.receive(s, 1)[0]
			if err := s.MarkAlone(t.Context(), copied); err == nil {
				t.Fatal("the broker lets it declare the queue")
			}
			if err := w.settle(s, core.Settlement{D: copied, Verdict: core.VerdictRelease})[0]; err != nil {
				t.Fatal(err)
			}
			copied = w.receive(s, 1)[0]
			if err := s.MarkAlone(t.Context(), copied); err != nil || !copied.Charged {
				t.Errorf("isolated: %v, and it must not run: %v", copied.Charged, err)
			}
			w.done(s, copied)
		})
	}
}
