package integration

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// playConfig is a process for the worker's scripted jobs; a vanished worker's
// lease is over soon.
const playConfig = `
transports:
  redis: {url: "REDIS"}
processes:
  play:
    transport: redis
    queue: play
    concurrency: 8
    replicas: REPLICAS
    max_crashes: 3
    handler_timeout: 2s
    shutdown_timeout: 5s
    retry: {type: fixed, max_attempts: 3, base_delay: 100ms, jitter: 0}
    redis: {lease: 2s, delay_poll: 100ms, sweep: 500ms}
`

// maxInFlight is what a worker of playConfig may hold: running, prefetched or
// finished and not yet settled.
const maxInFlight = 64

func newPlay(t *testing.T, replicas string) *lab {
	t.Helper()
	return newLab(t, strings.ReplaceAll(playConfig, "REPLICAS", replicas))
}

func TestWorkersKilledAtRandomMomentsLoseNothing(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, b broker) {
		seed := uint64(time.Now().UnixNano())
		t.Logf("seed %d", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		kills, perKill := sized(6, 30), 400

		l := newPlayFor(t, b, "1")
		payload := func(i int) string {
			switch {
			case i%100 == 7:
				return `{"do":["FAIL"],"ms":5}`
			case i%10 == 3:
				return `{"do":["RETRY","SUCCESS"],"ms":5}`
			}
			return `{"ms":5}`
		}
		var published []string
		for range kills {
			before := len(l.readLedger())
			// More than the kill waits for, however late this test looks.
			published = append(published, l.push("play", "play.job", len(published), perKill, payload)...)
			p := l.start(binaries.worker, nil, "run", "--process=play")
			// A random moment under load: after some number of further runs, wherever
			// that finds the worker.
			goal := before + 1 + random.IntN(perKill/2)
			eventually(t, 30*time.Second, "the worker is at work", func() bool { return len(l.readLedger()) >= goal })
			p.kill()
			if b.traceless() {
				conserve(t, published, l.holds("play"), l.readLedger)
			}
		}
		p := l.start(binaries.worker, nil, "run", "--process=play")
		l.awaitEmpty("play", time.Duration(sized(2, 8))*time.Minute) // a share group hands out a few at a time
		p.stop(10 * time.Second)

		h := l.holds("play")
		duplicates := conserve(t, published, h, l.readLedger)
		if limit := kills * maxInFlight; duplicates > limit {
			t.Errorf("%d duplicates after %d kills, at most %d were in flight", duplicates, kills, limit)
		}
		t.Logf("%d jobs, %d kills, %d duplicates", len(published), kills, duplicates)
		var failed []string
		for i, id := range published {
			if i%100 == 7 {
				failed = append(failed, id)
			}
		}
		sameIDs(t, "dead letters", onceEach(b, h.dead), failed)
		if h.waiting() > 0 {
			t.Errorf("%d jobs are still ready, %d delayed, %d in flight", len(h.ready), len(h.delayed), len(h.processing))
		}
	}
	everyBroker(t, test)
	t.Run("Kafka share group", func(t *testing.T) {
		t.Parallel()
		test(t, newKafkaShare(t, 4))
	})
}

func TestB50_AJobThatKillsItsWorkerStopsAloneAndInnocentsPass(t *testing.T) {
	t.Parallel()
	for _, replicas := range []string{"1", "2"} {
		t.Run("replicas "+replicas, func(t *testing.T) {
			t.Parallel()
			killsItsWorker(t, newPlay(t, replicas))
		})
		t.Run("Kafka, replicas "+replicas, func(t *testing.T) {
			t.Parallel()
			killsItsWorker(t, newPlayFor(t, newKafka(t), replicas))
		})
		t.Run("Kafka share group, replicas "+replicas, func(t *testing.T) {
			t.Parallel()
			killsItsWorker(t, newPlayFor(t, newKafkaShare(t, 1), replicas))
		})
	}
}

func TestB13_AJobThatKillsItsWorkerTakesNoneOfItsBatchAlong(t *testing.T) {
	t.Parallel()
	withBatch := func(t *testing.T, b *rabbit, replicas string) {
		l := newPlayFor(t, b, replicas)
		l.configure(strings.NewReplacer("concurrency: 8", "concurrency: 20", "amqp: {", "amqp: {prefetch: 20, ").Replace(l.readConfig()))
		killsItsWorker(t, l)
	}
	everyRabbit(t, func(t *testing.T, b *rabbit) { withBatch(t, b, "1") })
	t.Run("replicas 2", func(t *testing.T) {
		t.Parallel()
		withBatch(t, newRabbit(t, testrabbit.V4, "quorum"), "2")
	})
}

func TestSeveralJobsThatKillTheirWorkerTakeNoInnocentAlong(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]broker{
		"redis":        newRedis(testredis.Start(t)),
		"kafka":        newKafka(t),
		"amqp-classic": newRabbit(t, testrabbit.V3, "classic"),
		"amqp4-quorum": newRabbit(t, testrabbit.V4, "quorum"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			killWorkers(t, newPlayFor(t, b, "2"), 2, 9, 15)
		})
	}
}

// killsItsWorker puts a killer among 19 innocents and restarts the worker as often as
// it vanishes.
func killsItsWorker(t *testing.T, l *lab) {
	t.Helper()
	killWorkers(t, l, 9)
}

// killWorkers publishes 20 jobs, those of these numbers killers, and restarts the worker
// as often as it vanishes.
func killWorkers(t *testing.T, l *lab, numbers ...int) {
	t.Helper()
	const crashLimit, jobs = 3, 20 // max_crashes of playConfig
	published := l.push("play", "play.job", 0, jobs, func(i int) string {
		if slices.Contains(numbers, i) {
			return `{"do":["KILL"]}`
		}
		return `{"ms":300}`
	})
	var killers []string
	for _, i := range numbers {
		killers = append(killers, published[i])
	}

	restarts, buried := 0, 0
	p := l.start(binaries.worker, nil, "run", "--process=play")
	eventually(t, 2*time.Minute, "the innocents succeeded and the killers are dead letters", func() bool {
		if p.gone() {
			restarts++
			buried += strings.Count(p.stderr.String(), `"reason":"crashed"`)
			p = l.start(binaries.worker, nil, "run", "--process=play")
		}
		return len(results(l.readLedger(), "SUCCESS")) == jobs-len(killers) &&
			buried+strings.Count(p.stderr.String(), `"reason":"crashed"`) >= len(killers)
	})
	l.awaitEmpty("play", 10*time.Second)
	p.stop(10 * time.Second)

	h := l.holds("play")
	sameIDs(t, "dead letters", onceEach(l.broker, h.dead), killers)
	if h.waiting() > 0 {
		t.Errorf("%d jobs are still ready, %d delayed, %d in flight", len(h.ready), len(h.delayed), len(h.processing))
	}
	for _, dead := range l.broker.graves(t, "play") {
		if dead.reason != "crashed" {
			t.Errorf("a killer's dead letter has reason %q", dead.reason)
		}
	}
	runs := results(l.readLedger(), "KILL")
	for _, killer := range killers {
		if runs[killer] > crashLimit+3 {
			t.Errorf("a killer ran %d times, at most %d are allowed", runs[killer], crashLimit+3)
		}
	}
	if most := len(killers) * (crashLimit + 3); restarts > most {
		t.Errorf("the worker vanished %d times, at most %d are allowed", restarts, most)
	}
	t.Logf("the killers ran %v times, %d restarts", runs, restarts)
}

func (l *lab) deadLetter(queue string, index int64, into any) {
	l.t.Helper()
	body, err := l.client.LIndex(l.t.Context(), "job:dead:{"+queue+"}", index).Bytes()
	if err != nil {
		l.t.Fatalf("read dead letter %d: %v", index, err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		l.t.Fatalf("dead letter %s: %v", body, err)
	}
}

// onceEach leaves out doubles where a dead letter and the end of its job are not one
// step, so that a kill between them buries it twice.
func onceEach(b broker, ids []string) []string {
	if b.atomic() {
		return ids
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
