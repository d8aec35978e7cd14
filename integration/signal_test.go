package integration

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestB49_ASignalAtAnyMomentOfTheStartEndsTheWorker(t *testing.T) {
	t.Parallel()
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		endsAtAnyMoment(t, newRedis(testredis.Start(t)), 20*time.Millisecond, 500*time.Millisecond)
	})
	t.Run("Kafka", func(t *testing.T) { // to join a group takes longer
		t.Parallel()
		endsAtAnyMoment(t, newKafka(t), time.Duration(sized(400, 40))*time.Millisecond, 1600*time.Millisecond)
	})
}

func endsAtAnyMoment(t *testing.T, b broker, step, last time.Duration) {
	l := newPlayFor(t, nobodyVanishes(b), "1")
	published := l.push("play", "play.job", 0, 200, func(int) string { return `{"ms":20}` })
	for delay := time.Duration(0); delay <= last; delay += step {
		p := l.start(binaries.worker, nil, "run", "--process=play")
		<-time.After(delay)
		p.signal(syscall.SIGTERM)
		// Before the Go runtime is up the kernel's default action answers: -1.
		if code := p.wait(3 * time.Second); code != 0 && code != -1 {
			t.Errorf("SIGTERM after %s: exit code %d:\n%s", delay, code, p.stderr.tail())
		}
		if h := l.holds("play"); len(h.processing) > 0 {
			t.Errorf("SIGTERM after %s: %d jobs left in flight", delay, len(h.processing))
		}
	}
	if duplicates := conserve(t, published, l.holds("play"), l.readLedger); duplicates > 0 {
		t.Errorf("%d jobs ran twice although every stop was clean", duplicates)
	}
}

func TestB49_ASecondSignalEndsAWorkerWithAStuckHandlerAtOnce(t *testing.T) {
	t.Parallel()
	redis := func(t *testing.T) broker { return newRedis(testredis.Start(t)) }
	for name, c := range map[string]struct {
		open   func(t *testing.T) broker
		signal os.Signal
		code   int
	}{
		"Redis, SIGTERM":    {redis, syscall.SIGTERM, 143},
		"Redis, SIGINT":     {redis, syscall.SIGINT, 130},
		"RabbitMQ, SIGTERM": {func(t *testing.T) broker { return newRabbit(t, testrabbit.V4, "quorum") }, syscall.SIGTERM, 143},
		"Kafka, SIGTERM":    {func(t *testing.T) broker { return newKafka(t) }, syscall.SIGTERM, 143},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newPlayFor(t, c.open(t), "1")
			l.configure(strings.Replace(l.readConfig(), "handler_timeout: 2s", "handler_timeout: 60s", 1))
			published := l.push("play", "play.job", 0, 1, func(int) string { return `{"do":["HANG"]}` })
			p := l.start(binaries.worker, nil, "run", "--process=play")
			eventually(t, 20*time.Second, "the handler runs", func() bool { return len(l.readLedger()) == 1 })
			p.signal(syscall.SIGTERM)
			<-time.After(time.Second)
			if p.gone() {
				t.Fatalf("the worker did not wait for its handler:\n%s", p.stderr.tail())
			}
			p.signal(c.signal)
			if code := p.wait(time.Second); code != c.code {
				t.Errorf("exit code %d, want %d", code, c.code)
			}
			eventually(t, 10*time.Second, "the job is back", func() bool {
				ready, _ := l.broker.counts(t, "play")
				return ready == 1 || l.server != nil // Redis has it in its processing list
			})
			h := l.holds("play")
			sameIDs(t, "jobs left with the broker", slices.Concat(h.ready, h.processing), published)
		})
	}
}

func TestB49_TwoSignalsAtOnceAreOneExit(t *testing.T) {
	t.Parallel()
	l := newPlay(t, "1")
	for round := range 10 {
		before := len(l.readLedger())
		pushFrom(t, l.client, "play", "play.job", 10*round, 10, func(int) string { return `{"ms":20}` })
		p := l.start(binaries.worker, nil, "run", "--process=play")
		eventually(t, 10*time.Second, "the worker is at work", func() bool { return len(l.readLedger()) > before })
		p.signal(syscall.SIGINT)
		p.signal(syscall.SIGTERM)
		if code := p.wait(3 * time.Second); !slices.Contains([]int{0, 130, 143}, code) {
			t.Errorf("exit code %d", code)
		}
		if text := p.stderr.String(); strings.Contains(text, "panic") || strings.Contains(text, "goroutine ") {
			t.Errorf("the output has a stack:\n%s", text)
		}
		l.awaitIdle("play")
	}
}

func TestB49_AHostGetsItsSignalsBackAfterItsWorkerEnded(t *testing.T) {
	t.Parallel()
	l := newPlay(t, "1")
	p := l.start(binaries.host, nil, "run", "--process=play")
	eventually(t, 10*time.Second, "the worker has started", func() bool {
		return strings.Contains(p.stderr.String(), "host.start")
	})
	if _, err := p.stdin.Write([]byte("end\n")); err != nil {
		t.Fatal(err)
	}
	eventually(t, 10*time.Second, "the worker has ended and the host goes on", func() bool {
		return strings.Contains(p.stdout.String(), "worker ended: 0")
	})
	p.signal(syscall.SIGTERM)
	p.wait(2 * time.Second)
	status, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !ok || status.Signal() != syscall.SIGTERM {
		t.Errorf("the host ended with %v, want the default action of SIGTERM", p.cmd.ProcessState)
	}
}

// awaitIdle waits until no dead worker's jobs are left in a processing list, by
// the leases that ran out or the releases that were confirmed.
func (l *lab) awaitIdle(queue string) {
	l.t.Helper()
	eventually(l.t, 5*time.Second, "nothing is in flight", func() bool {
		return len(holds(l.t, l.client, queue).processing) == 0
	})
}
