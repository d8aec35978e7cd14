package delivery

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// httpConfig is a process with an http handler; HANDLER becomes its URL.
const httpConfig = `
transports:
  redis: {url: "REDIS"}
processes:
  job:
    transport: redis
    queue: orders
    concurrency: 64
    shutdown_timeout: 10s
    retry: {type: fixed, max_attempts: 5, base_delay: 50ms, jitter: 0}
handlers:
  order.paid: {http: {url: "HANDLER", timeout: 5s}}
`

// order is the payload of the jobs; the handler answers by its number.
type order struct {
	Number int `json:"number"`
}

// answerOrders answers every 20th job with RETRY at its first attempt and every
// 100th (number 7 of each hundred) with FAIL, and notes each run.
func answerOrders(book *e2e.Ledger) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var job struct {
			JobID   string `json:"jobId"`
			Attempt int    `json:"attempt"`
			Payload order  `json:"payload"`
		}
		if err == nil {
			err = json.Unmarshal(body, &job)
		}
		if err != nil || job.JobID != r.Header.Get("X-Job-Id") || strconv.Itoa(job.Attempt) != r.Header.Get("X-Job-Attempt") {
			http.Error(w, "the envelope and the headers do not fit", http.StatusUnprocessableEntity)
			return
		}
		result := "SUCCESS"
		switch {
		case job.Payload.Number%100 == 7:
			result = "FAIL"
		case job.Payload.Number%20 == 3 && job.Attempt == 1:
			result = "RETRY"
		}
		book.Add(e2e.Run{ID: job.JobID, Attempt: job.Attempt, Start: time.Now().UnixMilli(), Result: result})
		fmt.Fprintf(w, `{"status":%q,"error":"as the test wants it"}`, result)
	}
}

func TestForeignEnvelopesThroughAnHTTPHandlerAreConserved(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachVersion(t, conservesForeignEnvelopes)
}

func conservesForeignEnvelopes(t *testing.T, b e2e.Broker) {
	book := &e2e.Ledger{}
	server := httptest.NewServer(answerOrders(book))
	t.Cleanup(server.Close)
	l := e2e.NewLab(t, e2e.LongSessions(b), strings.ReplaceAll(httpConfig, "HANDLER", server.URL))
	n := e2e.Sized(1_000, 20_000)
	published := l.Push("orders", "order.paid", 0, n, func(i int) string { return fmt.Sprintf(`{"number":%d}`, i) })

	p := l.Start(e2e.Stock, nil, "run", "--process=job")
	e2e.Eventually(t, 2*time.Minute, "every job has ended", func() bool {
		return len(e2e.Results(book.All(), "SUCCESS", "FAIL")) == n
	})
	stopped := time.Now()
	p.Stop(12 * time.Second)
	t.Logf("stopped within %s", time.Since(stopped).Round(time.Millisecond))

	h := l.Contents("orders")
	if d := e2e.Conserve(t, published, h, book.All); d != 0 {
		t.Errorf("%d jobs ran to their end more than once", d)
	}
	if h.Waiting() != 0 {
		t.Errorf("after the stop jobs are left: %d ready, %d delayed, %d in processing lists", len(h.Ready), len(h.Delayed), len(h.Processing))
	}
	var failed []string
	for i, id := range published {
		if i%100 == 7 {
			failed = append(failed, id)
		}
	}
	e2e.SameIDs(t, "dead letters", h.Dead, failed)
	if retried := e2e.Results(book.All(), "RETRY"); len(retried) == 0 {
		t.Error("no job was retried")
	}
	if l.Client == nil {
		return
	}
	for _, key := range e2e.Keys(t, l.Client, "*{orders}*") {
		if key != "job:dead:{orders}" && l.Client.Type(t.Context(), key).Val() == "list" {
			t.Errorf("key %s holds jobs", key)
		}
	}
}
