package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

// program is a Go service that sets nothing but addresses.
type program struct {
	t      *testing.T
	driver core.Driver
	queue  string
	// store is nil if the stores are on the broker.
	store   *testredis.Server
	options []consumer.Option
	client  *consumer.Client
}

func openDriver(t *testing.T, url string) core.Driver {
	t.Helper()
	kind, _ := all.Transports().Find(url)
	driver, err := kind.Open(transport.Endpoint{URL: url})
	testenv.Must(t, err)
	t.Cleanup(func() { _ = driver.Close(context.Background()) })
	return driver
}

func newProgram(t *testing.T, b e2e.Broker) *program {
	p := &program{t: t, driver: openDriver(t, b.URL()), queue: b.Queue("orders")}
	if b.Transport() == "rabbit" || b.Transport() == "kafka" {
		p.store = testredis.Start(t, e2e.DurableRedis...)
		p.options = []consumer.Option{consumer.WithState(openDriver(t, p.store.URL()), "")}
	}
	p.client = consumer.NewClient(p.driver, p.options...)
	t.Cleanup(p.client.Close)
	return p
}

// work runs a worker until stop is called or the test ends.
func (p *program) work(register func(*consumer.Worker), options ...consumer.Option) (stop func()) {
	p.t.Helper()
	worker := consumer.NewWorker(p.driver, p.queue, append(options, consumer.WithLogger(slog.New(slog.DiscardHandler)))...)
	register(worker)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- worker.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		testenv.Must(p.t, <-ended)
	})
	p.t.Cleanup(stop)
	e2e.Eventually(p.t, limit, "the worker is ready", func() bool { return worker.Ready() == nil })
	return stop
}

func (p *program) publish(jobType string, payload any, options ...consumer.PublishOption) string {
	p.t.Helper()
	id, err := p.client.Publish(p.t.Context(), p.queue, jobType, payload, options...)
	testenv.Must(p.t, err)
	return id
}

func (p *program) await(id, what string, holds func(tracking.Job) bool) {
	p.t.Helper()
	e2e.Eventually(p.t, 2*limit, "job "+id+" "+what, func() bool {
		job, err := p.client.Job(p.t.Context(), id)
		return err == nil && holds(job)
	})
}

func (p *program) awaitSuccess(ids ...string) {
	p.t.Helper()
	for _, id := range ids {
		p.await(id, "is complete", func(job tracking.Job) bool { return job.State == tracking.StateComplete })
	}
}

// counting handles every type of payload.
func counting(runs *atomic.Int64, jobTypes ...string) func(*consumer.Worker) {
	return func(w *consumer.Worker) {
		for _, jobType := range jobTypes {
			consumer.Handle(w, jobType, func(context.Context, []byte) error {
				runs.Add(1)
				return nil
			})
		}
	}
}

func TestJobsThatThisCodeCannotRunWaitForADeploy(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		p := newProgram(t, b)
		stop := p.work(func(w *consumer.Worker) {
			consumer.Handle(w, "changed", func(context.Context, struct{ ID int }) error { return nil })
			consumer.Handle(w, "failing", func(context.Context, []byte) error { return errors.New("the service is down") })
		}, p.options...)
		ids := []string{p.publish("new", nil), p.publish("changed", map[string]string{"ID": "a7"}), p.publish("failing", nil)}
		for _, id := range ids {
			p.await(id, "waits", func(job tracking.Job) bool { return job.Error != "" && !job.State.Finished() })
		}
		stop()
		p.work(counting(new(atomic.Int64), "new", "changed", "failing"), p.options...)
		p.awaitSuccess(ids...)
	})
}

func TestAJobThatIsCancelledBeforeAnyWorkerStartsDoesNotRun(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		p := newProgram(t, b)
		testenv.Must(t, p.client.Cancel(t.Context(), p.publish("job", nil)))
		next := p.publish("job", nil)
		var runs atomic.Int64
		stop := p.work(counting(&runs, "job"), p.options...)
		p.awaitSuccess(next)
		stop()
		if runs.Load() != 1 {
			t.Errorf("%d jobs have run, want 1", runs.Load())
		}
	})
}

func TestACancellationThatNoWorkerWouldSeeIsAnError(t *testing.T) {
	t.Parallel()
	for name, optionsOf := range map[string]func(*program) []consumer.Option{
		"without stores": func(*program) []consumer.Option { return []consumer.Option{consumer.WithoutStores()} },
		"with other records": func(p *program) []consumer.Option {
			return append(p.options, consumer.WithTracking(tracking.NewMemoryStore(), tracking.Options{}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.EachBrokerInEveryTier(t, func(t *testing.T, b e2e.Broker) {
				p, ctx := newProgram(t, b), t.Context()
				stop := p.work(counting(new(atomic.Int64), "job"), optionsOf(p)...)
				id := p.publish("job", nil, consumer.Delay(time.Hour))
				_, bulkErr := p.client.CancelJobs(ctx, tracking.Selection{Type: "job"}, tracking.ActionOptions{})
				for _, err := range []error{p.client.Cancel(ctx, id), p.client.Reschedule(ctx, id, time.Now()), p.client.Remove(ctx, id), bulkErr} {
					if !errors.Is(err, tracking.ErrDisabled) || !strings.Contains(err.Error(), "would run the job") {
						t.Errorf("got %v", err)
					}
				}
				p.await(id, "is unchanged", func(job tracking.Job) bool { return job.State == tracking.StateDelayed })
				stop()
				p.work(counting(new(atomic.Int64), "job"), p.options...)
				testenv.Must(t, p.client.Cancel(ctx, id))
			})
		})
	}
}

func TestRecordsThatNoWorkerFinishesAreBoundedButABacklogKeepsItsOwn(t *testing.T) {
	t.Parallel()
	const maxComplete, jobs = 10, 100
	p := newProgram(t, e2e.NewRedis(testredis.Start(t)))
	records := p.driver.(*redis.Driver).NewClient()
	t.Cleanup(func() { _ = records.Close() })
	p.client = consumer.NewClient(p.driver, consumer.WithTracking(redis.NewTrackingStore(records, ""), tracking.Options{MaxComplete: maxComplete}))
	t.Cleanup(p.client.Close)
	ready := func() int64 {
		counts, err := p.client.Counts(t.Context(), p.queue, "")
		testenv.Must(t, err)
		return counts[tracking.StateInactive]
	}
	for range jobs {
		p.publish("job", nil)
	}
	if n := ready(); n != jobs {
		t.Errorf("a backlog of %d jobs has %d records", jobs, n)
	}
	p.work(counting(new(atomic.Int64), "job"), consumer.WithoutStores())
	e2e.Eventually(t, limit, "the oldest records are gone", func() bool {
		p.publish("job", nil)
		return ready() <= 2*maxComplete
	})
}

func TestAnOutageOfTheStoresGivesNoWrongResult(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const jobs = 10
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		p := newProgram(t, e2e.LongSessions(b))
		var started, unwanted atomic.Int64
		mayEnd := make(chan struct{})
		register := func(w *consumer.Worker) {
			counting(&unwanted, "unwanted")(w)
			consumer.Handle(w, "job", func(ctx context.Context, n struct{ N int }) error {
				started.Add(1)
				<-mayEnd
				return consumer.SetResult(ctx, n.N)
			})
		}
		stop := p.work(register, p.options...)
		var ids []string
		publish := func() { ids = append(ids, p.publish("job", map[string]int{"N": len(ids)})) }
		for range jobs {
			publish()
		}
		e2e.Eventually(t, limit, "the jobs run", func() bool { return started.Load() == jobs })
		cancelled, moved := p.publish("unwanted", nil, consumer.Delay(8*time.Second)), p.publish("unwanted", nil, consumer.Delay(8*time.Second))
		testenv.Must(t, errors.Join(p.client.Cancel(t.Context(), cancelled), p.client.Reschedule(t.Context(), moved, time.Now().Add(time.Hour))))

		p.store.Kill()
		close(mayEnd)
		publish()
		time.Sleep(12 * time.Second) // longer than jobs wait under on_outage: run
		stop()
		p.store.Restart()
		p.work(register, p.options...)

		for want, id := range ids {
			p.await(id, fmt.Sprint("has the result ", want), func(job tracking.Job) bool {
				return job.State == tracking.StateComplete && string(job.Result) == fmt.Sprint(want)
			})
		}
		if unwanted.Load() != 0 {
			t.Errorf("%d cancelled or moved jobs have run", unwanted.Load())
		}
	}, "RabbitMQ", "Kafka")
}

func TestAProducerWithoutRightsOnTheStoresIsToldTheOption(t *testing.T) {
	t.Parallel()
	for name, producerURL := range map[string]func(*testing.T) string{
		"Redis": func(t *testing.T) string {
			return addUser(t, testredis.Start(t), "publisher", documentedACL(t, "reference/redis.md", "publisher"))
		},
		"PostgreSQL": func(t *testing.T) string {
			user, _ := e2e.Open(t, "PostgreSQL").(*e2e.Postgres).DB.NewUser("INSERT ON consumer_jobs")
			return user.URL
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			driver := openDriver(t, producerURL(t))
			refused, plain := consumer.NewClient(driver), consumer.NewClient(driver, consumer.WithoutStores())
			defer refused.Close()
			defer plain.Close()
			_, err := refused.Publish(t.Context(), "play", "job", nil)
			if !setuperr.Is(err) || !strings.Contains(err.Error(), "consumer.WithoutStores()") {
				t.Errorf("got %v", err)
			}
			_, err = plain.Publish(t.Context(), "play", "job", nil)
			testenv.Must(t, err)
		})
	}
}

func TestARetryByFilterTakesOnlyFailedJobs(t *testing.T) {
	t.Parallel()
	p := newProgram(t, e2e.NewRedis(testredis.Start(t)))
	var runs atomic.Int64
	p.work(func(w *consumer.Worker) {
		consumer.Handle(w, "mail", func(_ context.Context, mail struct{ Ends string }) error {
			runs.Add(1)
			return map[string]error{"dead": consumer.Fail(errors.New("no")), "failed": consumer.RetryAfter(time.Hour, errors.New("no"))}[mail.Ends]
		})
	})
	ids := map[tracking.State]string{tracking.StateDelayed: p.publish("mail", nil, consumer.Delay(24*time.Hour))}
	for _, state := range []tracking.State{tracking.StateComplete, tracking.StateDead, tracking.StateFailed} {
		ids[state] = p.publish("mail", map[string]tracking.State{"Ends": state})
		p.await(ids[state], "has run", func(job tracking.Job) bool { return job.State == state })
	}
	for _, test := range []struct {
		tracking.Selection
		isDry bool
		want  int
	}{
		{Selection: tracking.Selection{All: true}, isDry: true, want: 2},
		{Selection: tracking.Selection{Text: "mail"}, isDry: true, want: 2},
		{Selection: tracking.Selection{Type: "mail", State: tracking.StateComplete}, isDry: true, want: 1},
		{Selection: tracking.Selection{IDs: []string{ids[tracking.StateComplete], ids[tracking.StateDelayed]}}, isDry: true, want: 2},
		{Selection: tracking.Selection{Type: "mail"}, want: 2},
	} {
		report, err := p.client.RetryJobs(t.Context(), test.Selection, tracking.ActionOptions{DryRun: test.isDry})
		if err != nil || report.Done != test.want {
			t.Errorf("%+v: %+v, %v", test, report, err)
		}
	}
	e2e.Eventually(t, limit, "the two failed jobs have run again", func() bool { return runs.Load() == 5 })
}
