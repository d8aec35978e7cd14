package features

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/all"
)

const debounceWaitLimit = 2 * time.Minute

// newDebounceLab keeps the state on a Redis of its own.
func newDebounceLab(t *testing.T, b e2e.Broker) e2e.CLI {
	l, store := e2e.NewPlay(t, e2e.LongSessions(b), "1"), testredis.Start(t)
	l.Edit("transports:\n", "admin: {listen: '127.0.0.1:0'}\nstate: {transport: store, fleet: false}\ntransports:\n  store: {url: '"+store.URL()+"'}\n")
	return e2e.CLI{Lab: l, Binary: e2e.Worker}
}

func work(l e2e.CLI) *e2e.Program { return l.Start(l.Binary, nil, "run", "--all", "--log-level=debug") }

// awaitOutcomes waits until n jobs have run or have been discarded.
func awaitOutcomes(l e2e.CLI, n int, hosts ...*e2e.Program) {
	l.T.Helper()
	e2e.Eventually(l.T, debounceWaitLimit, fmt.Sprint(n, " outcomes"), func() bool {
		outcomes := len(l.ReadLedger())
		for _, host := range hosts {
			outcomes += strings.Count(host.Stderr.String(), `"job.discarded"`)
		}
		return outcomes >= n
	})
}

func TestBurstFromThreeClientsRunsOnce(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, size, quiet := newDebounceLab(t, b), e2e.Sized(100, 1000), time.Duration(e2e.Sized(3, 10))*time.Second
		l.Extend("isolation: os")
		hosts, clients := []*e2e.Program{work(l), work(l)}, []*consumer.Client{l.Connect(all.Transports()), l.Connect(all.Transports()), l.Connect(all.Transports())}
		publish := func(client *consumer.Client, n int) {
			if _, err := client.Publish(t.Context(), "play", "play.job", map[string]int{"n": n}, consumer.Debounce("k", quiet)); err != nil {
				t.Error(err)
			}
		}
		for _, client := range clients { // connecting may take longer than the quiet period
			_, err := client.Publish(t.Context(), "play", "play.job", nil, consumer.Delay(time.Hour))
			testenv.Must(t, err)
		}
		for burst := range 2 {
			var publishing sync.WaitGroup
			for i, client := range clients {
				publishing.Go(func() {
					for n := i + 1; n < size; n += len(clients) {
						publish(client, n)
					}
				})
			}
			publishing.Wait()
			due := time.Now().Add(quiet)
			publish(clients[burst], size+burst)
			awaitOutcomes(l, (burst+1)*size, hosts...)
			runs := l.ReadLedger()
			if len(runs) != burst+1 || string(runs[burst].Payload) != fmt.Sprintf(`{"n":%d}`, size+burst) || runs[burst].Start < due.UnixMilli()-1 {
				t.Fatalf("burst %d, due at %d: %+v", burst, due.UnixMilli(), runs)
			}
		}
	})
}

func TestUniqueKeyIsFreedByAWorker(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newDebounceLab(t, b)
		client, first := l.Connect(all.Transports()), l.Publish("--meta=uniqueKey=k", "--meta=uniqueUntil=finished")
		publish := func() (string, error) {
			return client.Publish(t.Context(), "play", "play.job", nil, consumer.UniqueUntilFinished("k"))
		}
		if id, err := publish(); id != first || !errors.Is(err, consumer.ErrDuplicate) {
			t.Fatalf("got %s, %v", id, err)
		}
		work(l)
		e2e.Eventually(t, debounceWaitLimit, "the key is free", func() bool { _, err := publish(); return err == nil })
		if ids := l.RunIDs(); !slices.Contains(ids, first) {
			t.Errorf("the key was freed before its job ran: %v", ids)
		}
	})
}

func TestCommandLineAndREST(t *testing.T) {
	t.Parallel()
	l := newDebounceLab(t, e2e.NewPrivateRedis(t))
	burst := strings.Fields(l.Publish("--meta=debounceKey=k", "--meta=debounceMs=100", "--count=5"))
	code, _, stderr := l.Run(l.Binary, "publish", "--process=play", "--type=play.job", "--meta=debounceKey=k", "--meta=uniqueKey=k")
	if code != 2 || !strings.Contains(stderr, "debounceKey") || !strings.Contains(stderr, "uniqueKey") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	host := work(l)
	post := func(meta string) (int, string) {
		body := `{"jobs":[{"type":"play.job","id":"a","meta":{"debounceKey":"rest","debounceMs":3000}},{"type":"play.job","id":"b","meta":{` + meta + `}}]}`
		response, err := e2e.SignedIn.Post("http://"+host.AdminAddr()+"/api/v1/jobs/batch", "application/json", strings.NewReader(body))
		testenv.Must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		testenv.Must(t, err)
		return response.StatusCode, string(text)
	}
	if status, text := post(`"debounceKey":"rest","debounceMs":"soon"`); status != http.StatusBadRequest || !strings.Contains(text, "debounceMs") {
		t.Errorf("status %d: %s", status, text)
	}
	if status, text := post(`"debounceKey":"rest","debounceMs":3000`); status != http.StatusOK {
		t.Errorf("status %d: %s", status, text)
	}
	awaitOutcomes(l, 7, host)
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{burst[4], "b"})
}

func TestOutbox(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, db := newDebounceLab(t, e2e.NewPrivateRedis(t)), testsql.Start(t, testsql.Postgres).Migrated(t)
	client := l.Connect(all.Transports())
	l.Append("databases: {main: {url: '" + db.URL + "'}}\noutbox: {database: main}\n")
	db.Exec(`INSERT INTO consumer_outbox (process, job) VALUES ('play', '{"jobType":"play.job","meta":{"debounceKey":"k"}}'),
		('play', '{"jobId":"plain","jobType":"play.job"}')`)
	tx, err := db.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	client, option := client.WithTx(postgres.Tx(tx)), consumer.Debounce("k", 3*time.Second)
	if _, err := client.Publish(t.Context(), "play", "play.job", nil, option, consumer.UniqueUntilFinished("k")); !errors.Is(err, consumer.ErrInvalid) {
		t.Errorf("debounce with unique: %v", err)
	}
	var last string
	for range 20 {
		last, err = client.Publish(t.Context(), "play", "play.job", nil, option, consumer.DebounceMaxWait(time.Hour))
		testenv.Must(t, err)
	}
	testenv.Must(t, tx.Commit())
	awaitOutcomes(l, 21, work(l))
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{"plain", last})
	if rejected := db.Column("SELECT error FROM consumer_outbox_rejected"); len(rejected) != 1 || !strings.Contains(rejected[0], "debounceMs") {
		t.Errorf("rejected rows: %q", rejected)
	}
}
