package manual_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

// operator runs commands with --url and no config file.
type operator struct {
	t   *testing.T
	url string
}

func (o operator) run(line string) (code int, output string) {
	return execute(o.t.Context(), cli.Options{Transports: all.Transports()}, append([]string{"--url=" + o.url}, strings.Fields(line)...)...)
}

func (o operator) expect(line string, wantCode int, want ...string) string {
	o.t.Helper()
	code, output := o.run(line)
	isComplete := true
	for _, text := range want {
		isComplete = isComplete && strings.Contains(output, text)
	}
	if code != wantCode || !isComplete {
		o.t.Errorf("%s: want exit code %d and %q, got %d:\n%s", line, wantCode, want, code, output)
	}
	return output
}

func (o operator) await(line, want string) {
	o.t.Helper()
	e2e.Eventually(o.t, patience, line+" prints "+want, func() bool {
		_, output := o.run(line)
		return strings.Contains(output, want)
	})
}

// eachStore gives a test an empty Redis, and a PostgreSQL schema that --url has migrated.
func eachStore(t *testing.T, test func(t *testing.T, o operator)) {
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		test(t, operator{t, testredis.Start(t).URL()})
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		o := operator{t, emptyDatabase(t).URLWith("search_path=jobs")}
		o.expect("status", cli.ExitConfig, "search_path")
		o.expect("db migrate", 0, "up to date")
		withoutSchema, _, _ := strings.Cut(o.url, "?")
		for _, command := range []string{"status", "db migrate"} {
			operator{t, withoutSchema}.expect(command, cli.ExitConfig, "add search_path=jobs")
		}
		test(t, o)
	})
}

func TestAConfigWithoutASchemaIsToldWhereTheTablesAre(t *testing.T) {
	t.Parallel()
	database := emptyDatabase(t)
	operator{t, database.URLWith("search_path=jobs")}.expect("db migrate", 0, "up to date")
	file := filepath.Join(t.TempDir(), "consumer.yaml")
	testenv.Must(t, os.WriteFile(file, fmt.Appendf(nil, `
transports: {pg: {url: %q}}
processes: {orders: {transport: pg, queue: orders}}`, database.URL), 0o600))
	const hint = "add search_path=jobs"
	expect := func(line, want string, isWanted bool) {
		t.Helper()
		_, output := execute(t.Context(), cli.Options{Transports: all.Transports()}, append(strings.Fields(line), "--config="+file)...)
		if strings.Contains(output, want) != isWanted {
			t.Errorf("%s: want %q to be printed: %t, got:\n%s", line, want, isWanted, output)
		}
	}
	expect("doctor", hint, true)
	expect("status", "fix: create the tables", true)
	expect("db migrate", hint, true)
	expect("db migrate", hint, false)
}

type order struct{ ID int }

var closeOrder = consumer.Define[order]("orders", "order.close")

// failUntilFixed registers a handler that makes dead letters while the result is false.
func failUntilFixed(worker *consumer.Worker, job consumer.Definition[order]) (isFixed *atomic.Bool) {
	isFixed = new(atomic.Bool)
	job.Handle(worker, func(context.Context, order) error {
		if isFixed.Load() {
			return nil
		}
		return consumer.Fail(errors.New("the gateway refuses"))
	})
	return isFixed
}

func mustPublish(t *testing.T, client *consumer.Client, job consumer.Definition[order], options ...consumer.PublishOption) string {
	t.Helper()
	id, err := job.Publish(t.Context(), client, order{7}, options...)
	testenv.Must(t, err)
	return id
}

func TestAGoServiceIsOperatedByItsURL(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		o.expect("status", cli.ExitConfig, "start one")
		keyed := consumer.WithQueue("orders", consumer.QueueConfig{Ordering: consumer.OrderingKey, IdempotencyTTL: time.Hour})
		worker := consumer.NewWorker(openDriver(t, o.url), "orders", consumer.Recommended(), consumer.Consume("archive"), keyed, quiet)
		isFixed := failUntilFixed(worker, closeOrder)
		stop := startWorker(t, worker)
		o.await("status", "No problems.")
		o.expect("stats", 0, "archive", "orders")
		o.await("hosts -o json", "archive")

		id := mustPublish(t, worker.Client(), closeOrder, consumer.Key("customer-1"))
		o.await("jobs ls --state=dead", id)
		shownURL := "'" + o.url + "'"
		if strings.Contains(o.url, "@") {
			shownURL = "URL"
		}
		o.await("status", "run: consumer --url="+shownURL+" dlq show")
		o.expect("failures", 0, "the gateway refuses")
		o.expect("dlq ls --process=orders", 0, id)
		isFixed.Store(true)
		o.expect("dlq replay --process=orders", 0)
		o.await("jobs ls --state=completed", id)

		o.expect("pause --process=orders", 0, "paused")
		o.await("status", "is paused")
		o.expect("resume --process=orders", 0, "resumed")

		stop()
		cancelled := mustPublish(t, worker.Client(), closeOrder)
		waiting := mustPublish(t, worker.Client(), closeOrder)
		o.await("jobs ls --state=ready", waiting)
		o.expect("jobs cancel "+cancelled, 0)
		o.expect("jobs ls --state=discarded", 0, cancelled)
		report := o.expect("status", cli.ExitFailed, "no live worker", "start the service")
		if strings.Contains(report, " run --process") || strings.Contains(report, "previous_address") {
			t.Errorf("status gives advice that does not fit a Go service:\n%s", report)
		}
		o.expect("move --from=orders --to=archive", 0, "from orders to archive")
		o.expect("jobs ls --process=archive", 0, waiting)
		o.expect("reassign --from=orders --to=archive", 0)
		o.expect("move --process=archive", 0, "has no previous address")
		mistyped := mustPublish(t, worker.Client(), consumer.Define[order]("ordres", "order.close"))
		o.await("move --from=ordres --to=orders", "moved 1 job")
		o.expect("jobs ls --process=orders", 0, mistyped)
		o.expect("dlq ls --process=order", cli.ExitUsage, "did you mean orders?")
		for _, command := range []string{"run --all", "serve", "topology apply", "config show"} {
			o.expect(command, cli.ExitUsage, "only the service's program has")
		}
	})
}

func TestStatusByURLKnowsTheSchedulesOfTheProgram(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		ticks := consumer.WithSchedule(closeOrder.Schedule(consumer.Schedule{Name: "sweep", Every: time.Second}, order{7}))
		worker := consumer.NewWorker(openDriver(t, o.url), "orders", consumer.Recommended(), ticks, quiet)
		failUntilFixed(worker, closeOrder)
		startWorker(t, worker)
		o.await("status -o json", "the latest job of schedule sweep has died")
	})
}

func TestEveryCommandThatOperatesOrDiagnosesTakesAURL(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		limited := consumer.WithQueue("orders", consumer.QueueConfig{ConcurrencyLimit: consumer.ConcurrencyLimit{Limit: 2, By: "meta.tenantId"}, CircuitBreaker: &consumer.CircuitBreaker{}})
		worker := consumer.NewWorker(openDriver(t, o.url), "orders", limited, quiet)
		failUntilFixed(worker, consumer.Define[order]("orders", "order.close", consumer.Retry(consumer.RetryPolicy{MaxAttempts: 7}))).Store(true)
		startWorker(t, worker)
		o.await("stats", "orders")

		if _, report := o.run("doctor"); !strings.Contains(report, "connected") || strings.Contains(report, "handlers") || strings.Contains(report, "ERROR") {
			t.Errorf("doctor says:\n%s", report)
		}
		o.expect("explain --process=orders -o json", 0, `"types": "order.close"`, `"max_attempts": 7`)
		if text := o.expect("explain --process=orders", 0, "at most 2 jobs run at once for each meta.tenantId"); strings.Contains(text, "Handlers") {
			t.Errorf("explain says:\n%s", text)
		}
		o.expect(`publish --process=orders --type=order.close --payload={"ID":7} --wait`, 0)
		o.expect("jobs ls --state=completed", 0, "order.close")
		file := filepath.Join(t.TempDir(), "workflow.json")
		testenv.Must(t, os.WriteFile(file, []byte(`{"id":"by-url","steps":{"close":{"process":"orders","type":"order.close"}}}`), 0o600))
		o.expect("workflows submit --wait "+file, 0)
		o.expect("workflows ls", 0, "by-url", "succeeded")
		o.expect("schedules create hourly --every=1h --process=orders --type=order.close", 0)
		o.expect("schedules ls", 0, "hourly")
		o.expect("concurrency set 3 --process=orders", 0)
		o.expect("publish --process=orders --type=order.close --delay=1h", 0)
		o.expect("erase --where=payload.ID=7 --yes", 0, "1 job")
		o.expect("empty --process=orders --yes", 0, "1 ")
		o.expect("audit", 0, "empty")
		for _, command := range []string{"list", "limits", "breakers ls", "peek --process=orders", "history"} {
			o.expect(command, 0)
		}
	})
}

func TestAnyClientOperatesTheSchedulesOfAWorkersCode(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		nightly := consumer.WithSchedule(closeOrder.Schedule(consumer.Schedule{Name: "nightly", Cron: "0 3 1 1 *"}, order{7}))
		worker := consumer.NewWorker(openDriver(t, o.url), "orders", nightly, quiet)
		addSeal := func(next consumer.PublishFunc) consumer.PublishFunc {
			return func(ctx context.Context, jobs []consumer.NewJob) error {
				testenv.Must(t, jobs[0].Meta.Set("seal", jobs[0].Meta.String("seal")+"once"))
				return next(ctx, jobs)
			}
		}
		worker.Client().Use(addSeal)
		failUntilFixed(worker, closeOrder).Store(true)
		startWorker(t, worker)
		o.await("schedules ls", "active")
		web := consumer.NewClient(openDriver(t, o.url), quiet)
		t.Cleanup(web.Close)
		web.Use(addSeal)

		page, err := web.Schedules(t.Context(), consumer.ScheduleQuery{})
		if err != nil || len(page.Schedules) != 1 || string(page.Schedules[0].Payload) != `{"ID":7}` {
			t.Errorf("the web process lists %+v, %v", page, err)
		}
		id, err := web.RunSchedule(t.Context(), "nightly")
		testenv.Must(t, errors.Join(err, web.Wait(t.Context(), id, nil)))
		job, err := web.Job(t.Context(), id)
		if err != nil || string(job.Payload) != `{"ID":7}` || !strings.Contains(string(job.Meta), `"seal":"once"`) || !strings.Contains(string(job.Meta), `"schedule":"nightly"`) {
			t.Errorf("its job has %s and %s, %v", job.Payload, job.Meta, err)
		}
		testenv.Must(t, web.PauseSchedule(t.Context(), "nightly"))
		if status, err := worker.Client().Schedule(t.Context(), "nightly"); err != nil || !status.Paused {
			t.Errorf("the worker sees %+v, %v", status, err)
		}
		o.expect("schedules resume nightly", 0)
		o.expect("schedules run nightly", 0)
		if err := web.DeleteSchedule(t.Context(), "nightly"); err == nil || !strings.Contains(err.Error(), "pause it") {
			t.Errorf("deleting it returns %v", err)
		}

		// Another service uses the same name, so a client must know which one it means.
		other := consumer.Define[order]("mail", "mail.send")
		neighbour := consumer.NewWorker(openDriver(t, o.url), "mail", consumer.WithSchedule(other.Schedule(consumer.Schedule{Name: "nightly", Cron: "0 4 1 1 *"}, order{})), quiet)
		failUntilFixed(neighbour, other)
		startWorker(t, neighbour)
		o.await("schedules ls", "mail.send")
		if err := web.PauseSchedule(t.Context(), "nightly"); !errors.Is(err, consumer.ErrInvalid) {
			t.Errorf("an ambiguous name returns %v", err)
		}
		declared := consumer.NewClient(openDriver(t, o.url), consumer.WithQueue("orders", consumer.QueueConfig{}), quiet)
		t.Cleanup(declared.Close)
		if status, err := declared.Schedule(t.Context(), "nightly"); err != nil || status.Process != "orders" {
			t.Errorf("a client of orders finds %+v, %v", status, err)
		}
	})
}

func TestAURLFindsAQueueUnderItsOwnRedisKeys(t *testing.T) {
	t.Parallel()
	o := operator{t, testredis.Start(t).URL()}
	driver, err := redis.Open(o.url, redis.Options{Prefix: "shop:", DeadPrefix: "shop:dead:"})
	testenv.Must(t, err)
	t.Cleanup(func() { driver.Close(context.Background()) })
	worker := consumer.NewWorker(driver, "orders", quiet)
	isFixed := failUntilFixed(worker, closeOrder)
	stop := startWorker(t, worker)
	id := mustPublish(t, worker.Client(), closeOrder)
	o.await("dlq ls", id)
	o.await("jobs ls", id)
	isFixed.Store(true)
	stop()

	o.expect("dlq replay --process=orders", 0)

	stats, err := worker.Client().Stats(t.Context(), "orders")
	if err != nil || *stats.Ready != 1 || *stats.Dead != 0 {
		t.Errorf("the service sees %+v, %v", stats, err)
	}
}

func TestAGoServiceChangesItsBrokerWithTwoURLs(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) string{
		"amqp":  func(t *testing.T) string { return e2e.NewRabbitMQ(t, testrabbit.V3, "quorum").URL() },
		"redis": func(t *testing.T) string { return testredis.Start(t).URL() },
		"postgres": func(t *testing.T) string {
			url := emptyDatabase(t).URL
			operator{t, url}.expect("db migrate", 0)
			return url
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, newURL := operator{t, testredis.Start(t).URL()}, start(t)
			store := openDriver(t, o.url)
			before := consumer.NewWorker(store, "orders", consumer.Recommended(), quiet)
			failUntilFixed(before, closeOrder)
			stop := startWorker(t, before)
			o.await("status", "No problems.")
			stop()
			id := mustPublish(t, before.Client(), closeOrder)
			client := store.(*redis.Driver).NewClient()
			t.Cleanup(func() { client.Close() })
			records := consumer.WithTracking(redis.NewTrackingStore(client, ""), tracking.Options{Retention: time.Hour})
			after := consumer.NewWorker(openDriver(t, newURL), "orders", consumer.Recommended(), consumer.WithState(store, ""), records, quiet)
			failUntilFixed(after, closeOrder).Store(true)
			startWorker(t, after)
			o.await("status", "needs a second --url")
			both := " --url=" + newURL

			o.await("status"+both, "1 waiting job and 0 dead letters at its previous address")
			o.expect("move --process=orders"+both, 0, "moved 1 job")

			testenv.Must(t, after.Client().Wait(t.Context(), id, nil))
			if _, report := o.run("status" + both); strings.Contains(report, "previous_address") {
				t.Errorf("after the move, status says:\n%s", report)
			}
		})
	}
}

func TestAURLRefusesWhatOnlyTheProgramCanDo(t *testing.T) {
	t.Parallel()
	type setUp func(t *testing.T, store core.Driver) (core.Driver, consumer.Option)
	withQueue := func(store core.Driver, queue consumer.QueueConfig) (core.Driver, consumer.Option) {
		return store, consumer.WithQueue("orders", queue)
	}
	for name, c := range map[string]struct {
		setUp   setUp
		reason  string
		refused []string
	}{
		"another broker": {
			func(t *testing.T, store core.Driver) (core.Driver, consumer.Option) {
				broker := e2e.NewRabbitMQ(t, testrabbit.V3, "quorum")
				return openDriver(t, broker.URL()), consumer.WithState(store, "")
			},
			"is on another server (amqp)", []string{"dlq ls --process=orders", "dlq replay --process=orders", "jobs retry ID", "jobs rm ID --yes"},
		},
		"dead letters elsewhere": {
			func(t *testing.T, store core.Driver) (core.Driver, consumer.Option) {
				return withQueue(store, consumer.QueueConfig{DeadLetter: consumer.DeadLetterConfig{Redis: openDriver(t, testredis.Start(t).URL())}})
			},
			"keeps its dead letters on a server", []string{"dlq ls --process=orders", "dlq purge --process=orders --yes", "jobs retry ID", "jobs rm ID --yes"},
		},
		"a decoder": {
			func(_ *testing.T, store core.Driver) (core.Driver, consumer.Option) {
				return withQueue(store, consumer.QueueConfig{Decoder: format.Raw()})
			},
			"has a Decoder", []string{"dlq replay --process=orders", "jobs retry ID"},
		},
		"its own tracking store": {
			func(t *testing.T, store core.Driver) (core.Driver, consumer.Option) {
				client := store.(*redis.Driver).NewClient()
				t.Cleanup(func() { client.Close() })
				return store, consumer.WithTracking(redis.NewTrackingStore(client, "shop"), tracking.Options{})
			},
			"keeps its job records in a store", []string{"jobs ls", "failures", "dlq replay --process=orders", "dlq purge --process=orders --yes"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := operator{t, testredis.Start(t).URL()}
			driver, option := c.setUp(t, openDriver(t, o.url))
			worker := consumer.NewWorker(driver, "orders", consumer.Recommended(), option, quiet)
			failUntilFixed(worker, closeOrder)
			stop := startWorker(t, worker)
			id := mustPublish(t, worker.Client(), closeOrder)
			if err := worker.Client().Wait(t.Context(), id, nil); !errors.Is(err, tracking.ErrFailed) {
				t.Fatal(err)
			}
			o.await("stats", "orders")
			stop()

			for _, command := range c.refused {
				o.expect(strings.Replace(command, "ID", id, 1), cli.ExitUsage, c.reason)
			}

			_, report := o.run("status")
			if strings.Contains(report, "previous address") || strings.Contains(report, "config lacks") || strings.Contains(report, "unavailable") {
				t.Errorf("status reports a problem that does not exist:\n%s", report)
			}
			stats, err := worker.Client().Stats(t.Context(), "orders")
			if err != nil || *stats.Dead != 1 {
				t.Errorf("after the refusals, the service sees %+v, %v", stats, err)
			}
		})
	}
}

func TestAWrongURLIsExplainedWithoutItsPassword(t *testing.T) {
	t.Parallel()
	address := e2e.FreeAddress(t)
	for _, c := range []struct {
		line, url string
		code      int
		want      string
	}{
		{"status", "", cli.ExitUsage, "Redis or PostgreSQL"},
		{"status", "amqp://guest:hunter2@" + address, cli.ExitUsage, "WithState"},
		{"status --config=a.yaml", "redis://:hunter2@" + address, cli.ExitUsage, "--config"},
		{"db migrate", "redis://:hunter2@" + address, cli.ExitUsage, "PostgreSQL"},
		{"status", "redis://:hunter2@" + address, cli.ExitUnreachable, address},
		{"jobs ls", "postgres://app:hunter2@" + address + "/shop", cli.ExitUnreachable, address},
		{"jobs ls", "postgres://app:hunter2@" + address + "/shop?sslmode=no", cli.ExitConfig, "sslmode"},
	} {
		if output := (operator{t, c.url}).expect(c.line, c.code, c.want); strings.Contains(output, "hunter2") {
			t.Errorf("the password is in: %s", output)
		}
	}
}

// publishWithoutAFile returns the log of a client that takes a name for that of a queue.
func publishWithoutAFile(t *testing.T, url, name string) string {
	var log e2e.Buffer
	client := consumer.NewClient(openDriver(t, url), consumer.Recommended(), consumer.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	mustPublish(t, client, consumer.Define[order](name, "order.close"))
	client.Close()
	return log.String()
}

func TestAClientThatTakesAProcessForAQueueIsToldToLoadTheConfig(t *testing.T) {
	t.Parallel()
	p := initProject(t, "--transport=postgres")
	url := emptyDatabase(t).URLWith("search_path=jobs")
	p.env = append(p.env, "POSTGRES_URL="+url)
	p.Edit("processes:\n", "processes:\n  orders: {transport: postgres, queue: shop-orders}\n  mails: {transport: postgres, queue: mails}\n")
	p.command("consumer db migrate")
	if log := publishWithoutAFile(t, url, "job-postgres"); !strings.Contains(log, "consumer.LoadClient") {
		t.Errorf("before a host has started, the log is: %s", log)
	}
	p.startHost("consumer run --all")

	e2e.Eventually(t, patience, "the client names the queue of the process", func() bool {
		return strings.Contains(publishWithoutAFile(t, url, "orders"), "shop-orders")
	})
	if log := publishWithoutAFile(t, url, "mails"); strings.Contains(log, "LoadClient") {
		t.Errorf("a process whose queue has its name is warned of: %s", log)
	}
	report := p.command("! consumer status")
	if !strings.Contains(report, "which a producer uses and no host has read") || strings.Contains(report, "previous address") {
		t.Errorf("status says:\n%s", report)
	}
}
