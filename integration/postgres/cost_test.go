package postgres

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres"
)

// countedWorker has the default settings, and counts all statements that it and its client send.
type countedWorker struct {
	t          *testing.T
	client     *consumer.Client
	handled    atomic.Int64
	statements atomic.Int64
}

func startCountedWorker(t *testing.T) *countedWorker {
	server := testsql.Start(t, testsql.Postgres)
	proxy := testproxy.Start(t, server.Addr())
	w := &countedWorker{t: t}
	proxy.Filter(func(chunk testproxy.Chunk) testproxy.Action {
		const execute = "E\x00\x00\x00\x09"
		if chunk.Direction == testproxy.ToServer {
			w.statements.Add(int64(bytes.Count(chunk.Bytes, []byte(execute))))
		}
		return testproxy.Pass
	})
	driver, err := postgres.Open(strings.Replace(server.TransportURL(t), server.Addr(), proxy.Addr(), 1), postgres.Options{})
	testenv.Must(t, err)
	worker := consumer.NewWorker(driver, "play")
	consumer.Handle(worker, "play.job", func(context.Context, []int) error {
		w.handled.Add(1)
		return nil
	})
	var running sync.WaitGroup
	running.Go(func() { _ = worker.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		_ = driver.Close(context.Background())
	})
	w.client = worker.Client()
	w.runJobs(1)
	return w
}

// runJobs publishes each job after the previous one has run.
func (w *countedWorker) runJobs(n int) {
	for i := range n {
		before := w.handled.Load()
		_, err := w.client.Publish(w.t.Context(), "play", "play.job", []int{i})
		testenv.Must(w.t, err)
		for began := time.Now(); w.handled.Load() == before && time.Since(began) < limit; {
			time.Sleep(time.Millisecond)
		}
	}
}

// wantAtMost allows perSecond for the work that follows the clock, so that a loaded machine passes too.
func (w *countedWorker) wantAtMost(statements, perSecond int, work func()) {
	w.t.Helper()
	before, began := w.statements.Load(), time.Now()
	work()
	sent, took := w.statements.Load()-before, time.Since(began)
	most := int64(statements) + int64(float64(perSecond)*took.Seconds())
	w.t.Logf("%d of at most %d statements in %s", sent, most, took)
	if sent == 0 || sent > most {
		w.t.Fail()
	}
}

func TestTheStatementsOfAWorker(t *testing.T) {
	t.Parallel()
	w := startCountedWorker(t)
	const jobs, startUp = 200, 100
	// A job has two statements to publish, a claim, a lookup of its cancellation, its record, its deletion and a poll.
	const perJob, pollsPerSecond = 7, 100
	w.wantAtMost(startUp+jobs*perJob, pollsPerSecond, func() { w.runJobs(jobs) })

	steps := make([]consumer.Steps, jobs)
	for i := range steps {
		steps[i] = consumer.Step(strconv.Itoa(i), "play", "play.job", []int{i})
	}
	// A slow step misses its early admission, and has confirmations and reports of its own.
	const perStep, lateStepsPerSecond = 17, 400
	w.wantAtMost(startUp+jobs*perStep, lateStepsPerSecond, func() {
		_, err := w.client.SubmitWorkflow(t.Context(), consumer.Workflow{Steps: consumer.Chain(steps...)})
		testenv.Must(t, err)
		e2e.Eventually(t, 3*limit, "the chain has run", func() bool { return w.handled.Load() > 2*jobs })
	})
}

func TestTheStatementsOfAnIdleWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := startCountedWorker(t)
	time.Sleep(15 * time.Second) // The frequent polls after a job end.
	w.wantAtMost(20, 5, func() { time.Sleep(20 * time.Second) })
}
