package delivery

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// bulkEndpoint fails the orders that end in 07, and refuses a whole request that has order 13.
type bulkEndpoint struct {
	book    e2e.Ledger
	mu      sync.Mutex
	largest int
	hang    chan struct{} // if set, the next request closes it and gets no response
}

func (e *bulkEndpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	type envelope struct {
		JobID   string
		Attempt int
		Payload order
	}
	var jobs []envelope
	err := json.NewDecoder(r.Body).Decode(&jobs)
	e.mu.Lock()
	hang := e.hang
	e.largest, e.hang = max(e.largest, len(jobs)), nil
	e.mu.Unlock()
	if hang != nil {
		close(hang)
		<-r.Context().Done()
		return
	}
	refused := slices.ContainsFunc(jobs, func(job envelope) bool { return job.Payload.Number == 13 })
	if err != nil || refused {
		if len(jobs) == 1 {
			e.book.Add(e2e.Run{ID: jobs[0].JobID, Attempt: jobs[0].Attempt, Result: "FAIL"})
		}
		w.WriteHeader(http.StatusUnprocessableEntity)
		return
	}
	var results []map[string]string
	for _, job := range jobs {
		status := "SUCCESS"
		if job.Payload.Number%100 == 7 {
			status = "FAIL"
		}
		e.book.Add(e2e.Run{ID: job.JobID, Attempt: job.Attempt, Result: status})
		results = append(results, map[string]string{"jobId": job.JobID, "status": status})
	}
	json.NewEncoder(w).Encode(map[string]any{"results": results})
}

func newBulkLab(t *testing.T, b e2e.Broker, endpoint *bulkEndpoint, bulk string) *e2e.Lab {
	server := httptest.NewServer(endpoint)
	t.Cleanup(server.Close)
	return e2e.NewLab(t, b, strings.NewReplacer("HANDLER", server.URL, "concurrency: 64", "concurrency: 2", "timeout: 5s", "bulk: "+bulk).Replace(httpConfig))
}

func (e *bulkEndpoint) awaitAll(t *testing.T, l *e2e.Lab, p *e2e.Program, published []string) {
	e2e.Eventually(t, 2*time.Minute, "every job has ended", func() bool { return len(e2e.Results(e.book.All(), "SUCCESS", "FAIL")) == len(published) })
	p.Stop(12 * time.Second)
	var failed []string
	for i, id := range published {
		if i%100 == 7 || i == 13 {
			failed = append(failed, id)
		}
	}
	e2e.SameIDs(t, "dead letters", l.Contents("orders").Dead, failed)
}

func numbered(i int) string { return fmt.Sprintf(`{"number":%d}`, i) }

func TestBulkRequestsExceedConcurrencyAndPrefetch(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, b e2e.Broker) {
		endpoint := &bulkEndpoint{}
		l := newBulkLab(t, e2e.LongSessions(b), endpoint, "{size: 700, wait: 3s}")
		published := l.Push("orders", "order.paid", 0, 1500, numbered)
		endpoint.awaitAll(t, l, l.Start(e2e.Stock, nil, "run", "--process=job"), published)
		if repeats := e2e.Conserve(t, published, l.Contents("orders"), endpoint.book.All); repeats != 0 || endpoint.largest != 700 {
			t.Errorf("%d jobs ran twice; the largest request had %d jobs", repeats, endpoint.largest)
		}
	}
	e2e.EachVersion(t, test)
	e2e.On(t, test, "KafkaShare")
}

func TestWorkerKilledDuringABulkRequestLosesNothing(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	test := func(t *testing.T, b e2e.Broker) {
		hung := make(chan struct{})
		endpoint := &bulkEndpoint{hang: hung}
		l := newBulkLab(t, b, endpoint, "{size: 200, wait: 1s}")
		published := l.Push("orders", "order.paid", 0, 300, numbered)
		first := l.Start(e2e.Stock, nil, "run", "--process=job")
		select {
		case <-hung:
		case <-time.After(time.Minute):
			t.Fatal("no request arrived")
		}
		first.Kill()
		endpoint.awaitAll(t, l, l.Start(e2e.Stock, nil, "run", "--process=job"), published)
	}
	e2e.EachBroker(t, test)
}

func TestBulkHandlerNeedsPrefetchOnRabbitMQ(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newBulkLab(t, b, &bulkEndpoint{}, "{size: 200}")
		l.Edit("concurrency: 2", "concurrency: 1\n    ordering: queue\n    retry_order: relaxed")
		if code, _, stderr := l.Run(e2e.Stock, "run", "--process=job"); code != 78 || !strings.Contains(stderr, "bulk handler cannot be combined with ordering: queue") {
			t.Errorf("exit code %d: %s", code, stderr)
		}
	}, "RabbitMQ")
}
