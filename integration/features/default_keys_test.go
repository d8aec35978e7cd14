package features

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// onEachStore runs a test for a process without any setting for keys, whose broker holds both stores.
func onEachStore(t *testing.T, test func(*testing.T, e2e.CLI)) {
	t.Parallel()
	e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewPlay(t, b, "1")
		l.Append(fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n", b.Transport()))
		test(t, e2e.CLI{Lab: l, Binary: e2e.Worker})
	})
}

func TestKeysBelongToAJobType(t *testing.T) {
	onEachStore(t, func(t *testing.T, c e2e.CLI) {
		var want []string
		for i, jobType := range []string{"--type=play.a", "--type=play.b"} {
			for _, flags := range [][]string{
				{jobType, "--meta=uniqueKey=7"},
				{jobType, "--meta=uniqueKey=8", "--meta=uniqueUntil=finished"},
			} {
				first := c.Publish(flags...)
				if again := c.Publish(flags...); again != first {
					t.Errorf("%v: a duplicate of %s was published as %s", flags, first, again)
				}
				want = append(want, first)
			}
			want = append(want, c.Publish(jobType, "--meta=idempotencyKey=7"))
			debounced := []string{jobType, "--meta=debounceKey=7", fmt.Sprint("--meta=debounceMs=", 100+i), "--meta=debounceMaxMs=0"}
			c.Publish(debounced...)
			want = append(want, c.Publish(debounced...))
		}
		c.Work()
		c.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", c.RunIDs(), want)
	})
}

func TestCancellingAJobFreesOnlyTheUniqueKeyOfItsType(t *testing.T) {
	onEachStore(t, func(t *testing.T, c e2e.CLI) {
		for _, until := range []string{"window", "finished"} {
			publish := func(jobType string) string {
				return c.Publish("--type="+jobType, "--meta=uniqueKey="+until, "--meta=uniqueUntil="+until)
			}
			cancelled, kept := publish("play.a"), publish("play.b")
			c.Command("jobs", "cancel", cancelled)
			if publish("play.a") == cancelled || publish("play.b") != kept {
				t.Errorf("%s: the wrong key is free", until)
			}
		}
	})
}

func TestAnExplicitIdempotencyKeyCountsByDefault(t *testing.T) {
	onEachStore(t, func(t *testing.T, c e2e.CLI) {
		c.Work()
		charge := c.Publish("--meta=idempotencyKey=charge-7")
		c.AwaitState("complete", charge)
		c.AwaitState("discarded", c.Publish("--meta=idempotencyKey=charge-7"))
		for range 2 {
			c.Broker.Push(t, "play", []string{e2e.Envelope("same-id", "play.job", "{}")})
			c.AwaitEmpty("play", limit)
		}
		e2e.SameIDs(t, "runs", c.RunIDs(), []string{charge, "same-id", "same-id"})
	})
}

func TestAnExplicitIdempotencyKeyLastsForADay(t *testing.T) {
	testenv.Full(t)
	simulate(t, consumer.QueueConfig{}, func(_ *testing.T, s *simulation) {
		s.start()
		s.Publish("first", `{}`, consumer.IdempotencyKey("k"))
		s.wantAfter(24*time.Hour-time.Minute, "first")
		s.Publish("duplicate", `{}`, consumer.IdempotencyKey("k"))
		s.wantAfter(2*time.Minute, "first")
		s.Publish("next day", `{}`, consumer.IdempotencyKey("k"))
		s.wantAfter(time.Second, "first", "next day")
	})
}

func TestOnlyJobsWithAnIdempotencyKeyNeedTheStore(t *testing.T) {
	for name, fault := range map[string]func(*simulation, bool){
		"down":   func(s *simulation, on bool) { s.State.Down.Store(on) },
		"frozen": func(s *simulation, on bool) { s.State.Hangs.Store(on) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, consumer.QueueConfig{}, func(_ *testing.T, s *simulation) {
				s.startOnSharedState()
				fault(s, true)
				s.Publish("keyed", `{}`, consumer.IdempotencyKey("k"))
				s.wantAfter(time.Minute)
				s.Publish("plain", `{}`)
				s.wantAfter(100*time.Millisecond, "plain")
				fault(s, false)
				s.wantAfter(time.Minute, "plain", "keyed")
			})
		})
	}
}

func TestTheIDOfACloudEventCountsOnlyUnderIdempotency(t *testing.T) {
	t.Parallel()
	l, _ := newStateLab(t, e2e.NewPrivateRedis(t), "format: cloudevents")
	const event = `{"specversion":"1.0","type":"play.job","source":"shop","id":"7","data":{}}`
	l.Broker.Push(t, "play", slices.Repeat([]string{event}, 2))
	startHosts(l, 1)
	awaitRuns(l, 2)
}

func TestWithoutAStateStoreAnIdempotencyKeyIsPlainMeta(t *testing.T) {
	t.Parallel()
	c := e2e.CLI{Lab: e2e.NewRedisPlay(t, "1"), Binary: e2e.Worker}
	c.Work()
	c.AwaitSuccess(limit, c.Publish("--meta=idempotencyKey=k"), c.Publish("--meta=idempotencyKey=k"))
}

func TestASteadyStreamOfDebouncedJobsRunsAfterTenQuietPeriods(t *testing.T) {
	simulateDebounce(t, "by default", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		for i := range 50 {
			testenv.Must(t, s.send(s.job(fmt.Sprint(i), `"debounceKey":"k","debounceMs":2000`)))
			time.Sleep(499 * time.Millisecond)
		}
		s.after(0, "40")
		s.after(3*time.Second, "40", "49")
	})
}
