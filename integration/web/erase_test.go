package web

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres"
	"github.com/goconsumer/consumer/transport/redis"
)

// publishMany gives the process idle n jobs of one key. The payload of each has its number modulo 4 as part.
func publishMany(s *webtest.Site, owner string, n int) {
	var jobs []object
	for i := range n {
		jobs = append(jobs, webtest.JobOf(owner, "idle", object{"part": i % 4}, object{"id": fmt.Sprint(owner, "-", i)}))
	}
	for batch := range slices.Chunk(jobs, 100) {
		s.Status("POST /api/v1/jobs/batch", webtest.Encode(object{"jobs": batch}))
	}
}

func TestErasuresAtOnceKeepTheOtherJobsInOrder(t *testing.T) {
	eachKindOfQueue(t, func(t *testing.T, b e2e.Broker, queues string) {
		s := webtest.CustomerSite(t, b, queues, "")
		// Redis renumbers the jobs of the small key, and leaves gaps in the large one.
		sizes := map[string]int{"small": 40, "large": 2200}
		for owner, n := range sizes {
			publishMany(s, owner, n)
		}
		var calls sync.WaitGroup
		for _, part := range []int{0, 2, 3} {
			calls.Go(func() {
				s.Expect("POST /api/v1/job-actions/remove", fmt.Sprintf(`{"where":["payload.part=%d"]}`, part), `{"done":560,"kept":null}`)
			})
		}
		calls.Wait()

		binding := core.Binding{Process: "idle", Queue: "idle", Logger: slog.New(slog.DiscardHandler)}
		next := map[string]int{"small": 1, "large": 1}
		// The first batches are smaller than a gap.
		for _, limit := range []int{1, 1, 0} {
			testenv.Must(t, driverOf(s).(transport.Drainer).Drain(t.Context(), binding, limit, func(batch []transport.StoredJob) error {
				for _, stored := range batch {
					id := keyqueue.JobID(stored.Body)
					owner, number, _ := strings.Cut(id, "-")
					if number != strconv.Itoa(next[owner]) {
						return fmt.Errorf("got %s in place of number %d", id, next[owner])
					}
					next[owner] += 4
					limit--
				}
				return nil
			}))
			if limit > 0 {
				t.Error("a drain has stopped at a gap")
			}
		}
		for owner, n := range sizes {
			if next[owner] != n+1 {
				t.Errorf("the jobs of %s end before number %d", owner, next[owner])
			}
		}
	})
}

func driverOf(s *webtest.Site) (driver core.Driver) {
	var err error
	if s.Lab.Broker.Transport() == "pg" {
		driver, err = postgres.Open(s.Lab.Broker.URL(), postgres.Options{})
	} else {
		driver, err = redis.Open(s.Lab.Broker.URL(), redis.Options{})
	}
	testenv.Must(s.T, err)
	s.T.Cleanup(func() { driver.Close(context.Background()) })
	return driver
}

func TestErasureOfABlockingJobFreesItsKey(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
		s := webtest.CustomerSite(t, b, webtest.OrderedQueues, "")
		s.PublishAs("first", webtest.JobOf("bob", "play", object{"retry": "later"}, nil), "failed")
		s.PublishAs("second", webtest.JobOf("bob", "play", nil, nil), "inactive")
		s.PublishAs("third", webtest.JobOf("bob", "play", nil, nil), "inactive")
		s.Call("DELETE /api/v1/jobs/second", "", 204)
		s.Await("/api/v1/stats", `{"processes":[{"keys":{"blocked":[{"job_id":"first","behind":1}]}},{}]}`)
		s.Call("DELETE /api/v1/jobs/first", "", 204)
		s.AwaitState("third", "complete")
	})
}

func TestErasureIsFinishedByARepeatAfterAKill(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.Open(t, "PostgreSQL").(*e2e.Postgres)
	s := webtest.CustomerSite(t, b, webtest.PlainQueues, "")
	for i := range 5 {
		s.PublishAs(fmt.Sprint("reminder-", i), webtest.JobOf(webtest.Customer, "idle", nil, object{"delay_ms": webtest.NinetyDays}), "delayed")
	}
	s.PublishAs("urgent", webtest.JobOf(webtest.Customer, "idle", nil, object{"priority": "high"}), "inactive")
	s.CLI().Command("jobs", "rm", "urgent")

	// This trigger stops the command between the messages and the records.
	b.DB.Exec(`CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(3); RAISE ''stalled''; END'`)
	b.DB.Exec(`CREATE TRIGGER stall BEFORE UPDATE ON consumer_tracking_records FOR EACH ROW WHEN (NEW.removed) EXECUTE FUNCTION stall()`)
	args := []string{"jobs", "rm", webtest.OfCustomer, "--state=delayed", "--yes"}
	command := s.Lab.Start(e2e.Stock, nil, args...)
	e2e.Eventually(t, webtest.Patience, "the messages are gone", func() bool { return b.DB.IsEmpty("consumer_jobs") })
	command.Kill()
	b.DB.Exec(`DROP FUNCTION stall CASCADE`)

	out := s.CLI().Command(args...)
	if out != "5 jobs removed" || len(findCopies(s)) > 0 || !b.DB.IsEmpty("consumer_tracking_stale") {
		t.Errorf("the repeat prints %q, and leaves stale counts or %q", out, findCopies(s))
	}
}

func TestErasureByAPayloadThatIsStoredNowhereFails(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	cli := e2e.CLI{Lab: webtest.RedisLab(t, "tracking: {transport: redis, payloads: false}"), Binary: e2e.Worker}
	cli.Work()
	cli.Publish("--payload="+webtest.Encode(object{"email": webtest.Customer}), "--meta=customerId=7", "--wait")
	cli.Expect("jobs rm --yes "+webtest.OfCustomer, 1, "1 failed")
	cli.Expect("erase --yes "+webtest.OfCustomer, 1, "1 of the jobs may stay")
	cli.Expect("erase --yes --where=meta.customerId=7", 0, "erased 1 job,")
}

func TestErasureSaysUntilWhenACopyStays(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		cli := e2e.CLI{Lab: e2e.NewPlay(t, b, "1"), Binary: e2e.Stock}
		store := testredis.Start(t)
		cli.Edit("transports:\n", fmt.Sprintf("tracking: {transport: store}\ntransports:\n  store: {url: %q}\n", store.URL()))
		id := cli.Publish("--delay=1h")
		var job tracking.Job
		cli.Decode(&job, "jobs", "show", id)
		wanted := []string{"the last at " + job.RunAt.UTC().Format(time.RFC3339)}
		switch b := b.(type) {
		case *e2e.Kafka:
			wanted = append(wanted, "Kafka keeps the messages in topic "+b.Queue("play")+" until")
		case e2e.Redis:
			testenv.Must(t, b.Server.Client().Do(t.Context(), "ACL", "SETUSER", "default", "-zscan").Err())
			wanted = append(wanted, "zscan")
		}
		code, _, notes := cli.Run(e2e.Stock, "jobs", "rm", id)
		t.Log(notes)
		for _, want := range wanted {
			if code != 0 || !strings.Contains(notes, want) {
				t.Errorf("exit code %d, and the notes lack %q", code, want)
			}
		}
	}, "Redis", "RabbitMQ", "Kafka")
}
