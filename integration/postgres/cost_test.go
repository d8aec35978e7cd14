package postgres

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres"
)

// purposes tell transactions apart by their text. The first match counts.
var purposes = []struct {
	name string
	text *regexp.Regexp
}{
	{name: "publish", text: regexp.MustCompile(`INSERT INTO \S+consumer_jobs `)},
	{name: "claim", text: regexp.MustCompile(`WITH claimed AS \(UPDATE \S+consumer_jobs `)},
	{name: "lookup", text: regexp.MustCompile(`SELECT n, marker, requested`)},
	{name: "record", text: regexp.MustCompile(`-- Starts or completes first attempts`)},
	{name: "deletion", text: regexp.MustCompile(`DELETE FROM \S+consumer_jobs\s`)},
	{name: "poll", text: regexp.MustCompile(`SELECT now\(\), clock_timestamp\(\), array_agg`)},
	{name: "end of a step", text: regexp.MustCompile(`-- Tells the waiting steps`)},
	{name: "confirmation", text: regexp.MustCompile(`DELETE FROM \S+consumer_workflow_unpublished `)},
	{name: "late step", text: regexp.MustCompile(`(?s)^BEGIN.*FROM \S+consumer_workflow_steps t `)},
}

// purpose returns the text itself for a transaction that has no name.
func (tx transaction) purpose() string {
	text := tx.String()
	for _, p := range purposes {
		if p.text.MatchString(text) {
			return p.name
		}
	}
	return text
}

// countedWorker has the default settings, and logs all statements that it and its client send.
type countedWorker struct {
	t      *testing.T
	client *consumer.Client
	log    *statementLog
	hasRun atomic.Bool
	// cycles gets the transactions between the starts of two jobs.
	cycles chan []transaction
}

func startCountedWorker(t *testing.T) *countedWorker {
	server := testsql.Start(t, testsql.Postgres)
	proxy := testproxy.Start(t, server.Addr())
	w := &countedWorker{t: t, log: logStatements(proxy), cycles: make(chan []transaction)}
	driver, err := postgres.Open(strings.Replace(server.TransportURL(t), server.Addr(), proxy.Addr(), 1), postgres.Options{})
	testenv.Must(t, err)
	worker := consumer.NewWorker(driver, "play")
	consumer.Handle(worker, "play.job", w.handle)
	var running sync.WaitGroup
	running.Go(func() { _ = worker.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		_ = driver.Close(context.Background())
	})
	w.client = worker.Client()
	w.runJob()
	return w
}

// handle waits for the deletion of the previous job, so that two jobs never share a statement.
func (w *countedWorker) handle(context.Context, []int) error {
	ctx := w.t.Context()
	isDeletion := func(tx transaction) bool { return tx.purpose() == "deletion" }
	hasPrevious := w.hasRun.Swap(true)
	cycle := w.log.take()
	for hasPrevious && !slices.ContainsFunc(cycle, isDeletion) && wait.Sleep(ctx, time.Millisecond) {
		cycle = append(cycle, w.log.take()...)
	}
	select {
	case w.cycles <- cycle:
	case <-ctx.Done():
	}
	return nil
}

func (w *countedWorker) nextCycle() []transaction {
	select {
	case cycle := <-w.cycles:
		return cycle
	case <-time.After(limit):
		w.t.Fatalf("no job has run and left within %s", limit)
		return nil
	}
}

func (w *countedWorker) runJob() []transaction {
	_, err := w.client.Publish(w.t.Context(), "play", "play.job", []int{1})
	testenv.Must(w.t, err)
	return w.nextCycle()
}

// cost is what each job may send, by purpose.
type cost struct {
	// statements are those that every job needs.
	statements map[string]int
	// timed limits the transactions that a timer starts. Quick jobs share them, and a slow job has its own.
	timed map[string]int
}

// wantCost runs some jobs. Any transaction that want does not name must be periodic, and so rarer than the jobs.
func (w *countedWorker) wantCost(jobs int, want cost, runJob func() []transaction) {
	w.t.Helper()
	transactions := map[string]int{}
	statements := map[string][]int{} // by purpose and job
	for purpose := range want.statements {
		statements[purpose] = make([]int, jobs)
	}
	for job := range jobs {
		for _, tx := range runJob() {
			purpose := tx.purpose()
			if statements[purpose] == nil {
				transactions[purpose]++
			} else {
				statements[purpose][job] += len(tx)
			}
		}
	}
	for purpose, counts := range statements {
		// A delay makes a job repeat a claim, a lookup or a record, so the cheapest jobs count. Two may be too cheap,
		// because a claim from the previous cycle has found them.
		slices.Sort(counts)
		if got := counts[2]; got != want.statements[purpose] {
			w.t.Errorf("%s: %d statements for each job, want %d", purpose, got, want.statements[purpose])
		}
	}
	for purpose, got := range transactions {
		most := max(want.timed[purpose]*jobs, jobs*3/4)
		if got > most {
			w.t.Errorf("%d transactions for %d jobs, want at most %d: %s", got, jobs, most, purpose)
		}
	}
}

func TestTheStatementsOfAWorker(t *testing.T) {
	t.Parallel()
	w := startCountedWorker(t)
	const jobs = 100
	job := cost{
		statements: map[string]int{"publish": 2, "claim": 1, "lookup": 1, "record": 1, "deletion": 1},
		timed:      map[string]int{"poll": 3}, // Two follow a notification, and one is periodic.
	}
	w.wantCost(jobs, job, w.runJob)

	steps := make([]consumer.Steps, 1+jobs)
	for i := range steps {
		steps[i] = consumer.Step(strconv.Itoa(i), "play", "play.job", []int{i})
	}
	_, err := w.client.SubmitWorkflow(t.Context(), consumer.Workflow{Steps: consumer.Chain(steps...)})
	testenv.Must(t, err)
	w.nextCycle() // This one has the submission.
	step := cost{statements: maps.Clone(job.statements), timed: maps.Clone(job.timed)}
	step.statements["end of a step"] = 10
	step.timed["confirmation"] = 1
	step.timed["late step"] = 3 // The report of its unused early admission, another admission, and the report of its start.
	w.wantCost(jobs, step, w.nextCycle)
}

func TestTheStatementsOfAnIdleWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := startCountedWorker(t)
	time.Sleep(15 * time.Second) // The frequent polls after a job end.
	w.log.take()
	time.Sleep(20 * time.Second)
	const most = 120
	sent := len(slices.Concat(w.log.take()...))
	t.Logf("%d statements", sent)
	if sent == 0 || sent > most {
		t.Errorf("%d statements, want 1 to %d", sent, most)
	}
}
