package integration

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// scene brings a program with fault points to its death at a point. It returns
// the published ids and how many jobs must end as dead letters.
type scene func(l *lab, point fault.Point) (published []string, dead int)

// scenes are for the points that everyday work does not pass.
var scenes = map[fault.Point]scene{
	fault.EngineIsolating:   dieWithSuspects,
	fault.RedisIsolateAsked: dieWithSuspects,
	fault.RedisIsolated:     dieWithSuspects,
	fault.RedisRecoverAsked: dieRecovering,
	fault.RedisRecovered:    dieRecovering,
	fault.RedisReleaseAsked: dieReleasing,
	fault.RedisReleased:     dieReleasing,
	fault.RedisPublishAsked: diePublishing,
	fault.RedisPublished:    diePublishing,
	fault.RedisTakeAsked:    dieReplaying,
	fault.RedisTaken:        dieReplaying,
	fault.AMQPTakeAsked:     dieReplaying,
	fault.AMQPTaken:         dieReplaying,
	fault.KafkaTakeAsked:    dieReplaying,
	fault.KafkaTaken:        dieReplaying,
	fault.EngineDeadStored:  dieBurying,
}

func TestKilledOnceAtEachFaultPointLosesNothing(t *testing.T) {
	t.Parallel()
	for domain, open := range map[string]func(t *testing.T) broker{
		"redis": func(t *testing.T) broker { return newRedis(testredis.Start(t)) },
		"amqp":  func(t *testing.T) broker { return newRabbit(t, testrabbit.V4, "quorum") },
		"kafka": func(t *testing.T) broker { return newKafka(t) },
	} {
		for _, point := range fault.Points() {
			if of, _, _ := strings.Cut(string(point), "."); of == domain || of == "engine" {
				t.Run(domain+"/"+string(point), func(t *testing.T) {
					t.Parallel()
					killedOnce(t, newPlayFor(t, open(t), "1"), point)
				})
			}
		}
	}
}

func killedOnce(t *testing.T, l *lab, point fault.Point) {
	t.Helper()
	die := scenes[point]
	if die == nil {
		die = dieWorking
	}
	published, dead := die(l, point)
	if l.broker.traceless() {
		conserve(t, published, l.holds("play"), l.readLedger)
	}

	p := l.start(binaries.worker, nil, "run", "--process=play")
	l.awaitEmpty("play", 30*time.Second)
	p.stop(10 * time.Second)
	h := l.holds("play")
	if duplicates := conserve(t, published, h, l.readLedger); duplicates > maxInFlight {
		t.Errorf("%d duplicates, at most %d were in flight", duplicates, maxInFlight)
	}
	if buried := onceEach(l.broker, h.dead); len(buried) != dead || h.waiting() > 0 {
		t.Errorf("%d dead letters, want %d; %d jobs still wait", len(buried), dead, h.waiting())
	}
}

// dieAt starts a program that dies at the nth pass of a point.
func (l *lab) dieAt(point fault.Point, pass int, args ...string) *program {
	l.t.Helper()
	return l.start(binaries.faulty, []string{fmt.Sprintf("CONSUMER_FAULTS=%s=kill@%d", point, pass)}, args...)
}

// awaitDeath wants SIGKILL as the end.
func (p *program) awaitDeath() {
	p.t.Helper()
	if code := p.wait(20 * time.Second); code != -1 {
		p.t.Fatalf("the program ended with exit code %d in place of SIGKILL:\n%s", code, p.stderr.tail())
	}
}

// mixed are jobs of every outcome; ten of sixty FAIL.
func mixed(l *lab) []string {
	return l.push("play", "play.job", 0, 60, func(i int) string {
		return []string{
			`{"ms":5}`, `{"ms":5}`, `{"do":["RETRY","SUCCESS"],"ms":5}`, `{"do":["FAIL"],"ms":5}`,
			`{"do":["DISCARD"],"ms":5}`, `{"ms":20}`,
		}[i%6]
	})
}

func dieWorking(l *lab, point fault.Point) ([]string, int) {
	published := mixed(l)
	l.dieAt(point, 3, "run", "--process=play").awaitDeath()
	return published, 10
}

// dieBurying keeps dead letters on a transport of their own, so that they are
// stored before the job is settled.
func dieBurying(l *lab, point fault.Point) ([]string, int) {
	server := l.server
	if b, ok := l.broker.(interface{ keepDeadOn(sink *redisBroker) }); ok {
		sink := newRedis(testredis.Start(l.t))
		server = sink.server
		b.keepDeadOn(&sink)
	}
	l.configure(strings.Replace(l.readConfig(), "transports:", "transports:\n  dead: {url: \""+server.URL()+"\"}", 1))
	l.extend("dead_letter: {driver: redis_list, transport: dead}")
	published := mixed(l)
	l.dieAt(point, 1, "run", "--process=play").awaitDeath()
	if !l.broker.atomic() { // doubles are left out
		return published, 10
	}
	return published, 10 + len(l.holds("play").dead)
}

func diePublishing(l *lab, point fault.Point) ([]string, int) {
	p := l.dieAt(point, 1, "publish", "--process=play", "--type=play.job", "--count=10")
	p.awaitDeath()
	return strings.Fields(p.stdout.String()), 0 // only what it said is published
}

// dieReplaying dies in the second batch of a replay.
func dieReplaying(l *lab, point fault.Point) ([]string, int) {
	var published, bodies []string
	for i := range 60 {
		published = append(published, fmt.Sprintf("dead-%02d", i))
		bodies = append(bodies, envelope(published[i], "play.job", `{}`))
	}
	l.broker.bury(l.t, "play", bodies)
	l.dieAt(point, 2, "dlq", "replay", "--process=play", "--rate=200").awaitDeath()
	code, stdout, stderr := l.run(binaries.stock, "dlq", "replay", "--process=play")
	if code != 0 || stdout == "" {
		l.t.Errorf("the replay after the kill: exit code %d, %q, %s", code, stdout, stderr)
	}
	h := l.holds("play")
	replayed := append(h.ready, h.delayed...) // on Kafka in the group's due store
	if !l.broker.replaysAtomically() {
		replayed = onceEach(l.broker, replayed)
	}
	sameIDs(l.t, "replayed", replayed, published)
	return published, 0
}

// dieReleasing stops a worker whose jobs are too slow for its shutdown.
func dieReleasing(l *lab, point fault.Point) ([]string, int) {
	l.configure(strings.NewReplacer("REPLICAS", "1", "REDIS", l.server.URL(), "shutdown_timeout: 5s", "shutdown_timeout: 200ms").Replace(playConfig))
	published := slowJobs(l)
	p := l.dieAt(point, 1, "run", "--process=play")
	l.awaitProcessing(len(published), nil)
	p.signal(syscall.SIGTERM)
	p.awaitDeath()
	return published, 0
}

// dieRecovering takes over the jobs of a worker that vanished.
func dieRecovering(l *lab, point fault.Point) ([]string, int) {
	published := slowJobs(l)
	vanish(l, len(published), nil)
	l.dieAt(point, 1, "run", "--process=play").awaitDeath()
	return published, 0
}

// dieWithSuspects meets jobs that were found twice after their worker vanished.
func dieWithSuspects(l *lab, point fault.Point) ([]string, int) {
	published := slowJobs(l)
	first := vanish(l, len(published), nil)
	vanish(l, len(published), first)
	l.dieAt(point, 1, "run", "--process=play").awaitDeath()
	return published, 0
}

// slowJobs still run when their worker is killed for holding all of them, also on a machine
// that is slow to see that.
func slowJobs(l *lab) []string {
	l.t.Helper()
	l.configure(strings.Replace(l.readConfig(), "handler_timeout: 2s", "handler_timeout: 20s", 1))
	return l.push("play", "play.job", 0, 4, func(int) string { return `{"ms":4000}` })
}

// vanish runs a worker until it holds n jobs in a list that is not in known, and
// kills it. It returns the lists that are known now.
func vanish(l *lab, n int, known map[string]bool) map[string]bool {
	p := l.start(binaries.worker, nil, "run", "--process=play")
	lists := l.awaitProcessing(n, known)
	p.kill()
	if b, ok := l.broker.(*rabbit); ok {
		eventually(l.t, 20*time.Second, "the jobs are back", func() bool {
			return b.consumers(l.t, "play") == 0 && b.ready(l.t, "play") == n
		})
	}
	return lists
}

// startedRuns are the runs that have started.
func (l *lab) startedRuns() map[string]bool {
	l.t.Helper()
	text, err := os.ReadFile(l.started)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.t.Fatal(err)
	}
	runs := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		runs[line] = true
	}
	return runs
}

// awaitProcessing waits until one processing list that is not in known holds n
// jobs, and returns the names of all there are. On Kafka it is runs that have started.
func (l *lab) awaitProcessing(n int, known map[string]bool) map[string]bool {
	l.t.Helper()
	lists := map[string]bool{}
	eventually(l.t, 20*time.Second, "a worker holds the jobs", func() bool {
		switch b := l.broker.(type) {
		case *rabbit:
			return b.consumers(l.t, "play") > 0 && b.ready(l.t, "play") == 0
		case *kafka:
			lists = l.startedRuns()
			return len(lists)-len(known) >= n
		}
		held := false
		for _, key := range keys(l.t, l.client, "dq:processing:{play}:*") {
			lists[key] = true
			held = held || !known[key] && l.client.LLen(l.t.Context(), key).Val() == int64(n)
		}
		return held
	})
	return lists
}
