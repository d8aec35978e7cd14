package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/testenv"
)

// endpoint answers the jobs of the type "web.call" with its status. It always fails "web.bad".
type endpoint struct {
	status     atomic.Int64
	retryAfter string

	mu        sync.Mutex
	succeeded map[string]bool // by job id
	failures  map[string]int  // by job type
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var job struct{ JobID, JobType string }
	if err := json.NewDecoder(r.Body).Decode(&job); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	status := map[string]int{"web.call": int(e.status.Load()), "web.bad": http.StatusInternalServerError, "web.other": http.StatusOK}[job.JobType]
	e.mu.Lock()
	defer e.mu.Unlock()
	if status == http.StatusOK {
		e.succeeded[job.JobID] = true
	} else {
		e.failures[job.JobType]++
	}
	w.Header().Set("Retry-After", e.retryAfter)
	w.WriteHeader(status)
}

func (e *endpoint) counts() (succeeded, failedCalls int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.succeeded), e.failures["web.call"]
}

func (e *endpoint) await(t *testing.T, limit time.Duration, want int) {
	t.Helper()
	e2e.Eventually(t, limit, fmt.Sprint(want, " jobs to succeed"), func() bool {
		succeeded, _ := e.counts()
		return succeeded == want
	})
}

// newBreakerLab starts two hosts with a breaker for each type, and waits until they run jobs.
func newBreakerLab(t *testing.T, b e2e.Broker, settings, retryAfter string) (*e2e.Lab, *endpoint) {
	e := &endpoint{retryAfter: retryAfter, succeeded: map[string]bool{}, failures: map[string]int{}}
	e.status.Store(http.StatusOK)
	server := httptest.NewServer(e)
	t.Cleanup(server.Close)
	l, _ := newStateLab(t, b, "circuit_breaker: {by: type"+settings+"}")
	l.Edit("max_defers: 1", "max_defers: 100", "{type: fixed, max_attempts: 3, base_delay: 100ms, jitter: 0}", "{max_attempts: 5}")
	l.Append("handlers:\n  web.*: {http: {url: \"" + server.URL + "\"}}\n")
	b.Push(t, "play", webJobs("web.other", "warm-up", 1))
	l.Append("admin: {listen: \"127.0.0.1:0\"}\n")
	first := l.Start(e2e.Stock, nil, "run", "--all")
	second := l.Start(e2e.Stock, nil, "run", "--all")
	e.await(t, time.Minute, 1)
	// The second host must have read the config before it names the address of the first.
	second.AdminAddr()
	l.Edit(`"127.0.0.1:0"`, strconv.Quote(first.AdminAddr())) // commands then read that host's metrics too
	return l, e
}

func webJobs(jobType, prefix string, n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprintf(`{"jobId":"%s/%s/%d","jobType":%[1]q,"payload":{},"createdAt":%[4]d}`, jobType, prefix, i, time.Now().Unix()))
	}
	return bodies
}

func decodeCommand[T any](l *e2e.Lab, args ...string) (result T) {
	l.T.Helper()
	code, stdout, stderr := l.Run(e2e.Stock, append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(stdout), &result); code != 0 || err != nil {
		l.T.Fatalf("%v: exit code %d, %v, %s", args, code, err, stderr)
	}
	return result
}

func TestBreakerCarriesTwoHostsThroughAnOutage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, e := newBreakerLab(t, b, "", "")
		b.Push(t, "play", webJobs("web.bad", "bad", 1))
		e.status.Store(http.StatusServiceUnavailable)
		began, seconds := time.Now(), e2e.Sized(25, 120)
		for i := range seconds {
			b.Push(t, "play", append(webJobs("web.call", fmt.Sprint(i), 20), webJobs("web.other", fmt.Sprint(i), 5)...))
			time.Sleep(time.Until(began.Add(time.Duration(i+1) * time.Second)))
		}
		others, calls := 1+5*seconds, 20*seconds
		e.await(t, time.Minute, others)

		open := decodeCommand[[]breaker.Status](l, "breakers", "ls")
		if len(open) != 1 || open[0].Key != "web.call" || open[0].State != breaker.Open || !strings.Contains(open[0].Detail, "HTTP 503") {
			t.Errorf("the breakers are %+v", open)
		}
		if code, stdout, _ := l.Run(e2e.Stock, "status"); code == 0 || !strings.Contains(stdout, `breaker of process play for "web.call"`) {
			t.Errorf("status has exit code %d:\n%s", code, stdout)
		}
		var waiting *core.Waiting
		e2e.Eventually(t, time.Minute, "stats to show the waiting jobs", func() bool {
			waiting = decodeCommand[[]struct{ Waiting *core.Waiting }](l, "stats")[0].Waiting
			return waiting != nil && waiting.Jobs > int64(calls)*9/10 && waiting.Jobs < int64(calls)*11/10 && waiting.OldestSeconds > float64(seconds-5)
		})
		_, failed := e.counts()
		if most := 2*(8+5) + int(time.Since(began)/(5*time.Second)); failed > most {
			t.Errorf("%d calls during the outage, want at most %d", failed, most)
		}

		e.status.Store(http.StatusOK)
		ended := time.Now()
		e.await(t, 3*time.Minute, others+calls)
		t.Logf("%d failed calls in %d s; %d of %d jobs shown as waiting; drained in %s", failed, seconds, waiting.Jobs, calls, time.Since(ended))
		e2e.Eventually(t, time.Minute, "the bad job to die", func() bool { return len(b.DeadLetters(t, "play")) > 0 })
		if dead := b.DeadLetters(t, "play"); len(dead) != 1 || dead[0].ID != "web.bad/bad/0" {
			t.Errorf("the dead letters are %+v", dead)
		}
	})
}

func TestOperatorEndsARetryAfterAndPausesAType(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, e := newBreakerLab(t, b, ", probe_interval: 200ms", "3600")
		e.status.Store(http.StatusTooManyRequests)
		b.Push(t, "play", webJobs("web.call", "first", 2))
		e2e.Eventually(t, time.Minute, "the breaker to open", func() bool {
			open := decodeCommand[[]breaker.Status](l, "breakers", "ls")
			return len(open) == 1 && open[0].Cause == breaker.ByRetryAfter && time.Until(open[0].ProbeAt) > 50*time.Minute
		})
		e.status.Store(http.StatusOK)
		decodeCommand[breaker.Status](l, "breakers", "close", "web.call", "--process=play")
		b.Push(t, "play", webJobs("web.call", "second", 1))
		e.await(t, 3*time.Minute, 2)

		code, stdout, _ := l.Run(e2e.Stock, "breakers", "open", "web.call", "--process=play", "--note=maintenance\x1b[2J")
		if code != 0 || !strings.Contains(stdout, "maintenance") || strings.Contains(stdout, "\x1b") {
			t.Errorf("exit code %d: %q", code, stdout)
		}
		if code, _, stderr := l.Run(e2e.Stock, "breakers", "open", "acme", "--process=play"); code != 0 || !strings.Contains(stderr, `knows no type "acme"`) {
			t.Errorf("with a tenant as the key: exit code %d, %s", code, stderr)
		}
		if code, _, stderr := l.Run(e2e.Stock, "breakers", "open", "--process=play"); code == 0 || !strings.Contains(stderr, "name the key") {
			t.Errorf("without a key: exit code %d, %s", code, stderr)
		}
		if _, stdout, _ := l.Run(e2e.Stock, "audit"); !strings.Contains(stdout, "breakers open") {
			t.Errorf("the audit trail is:\n%s", stdout)
		}
	})
}
