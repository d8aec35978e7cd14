package features

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

const fairByTenant = "fair_by: meta.tenantId"

// newBlockedKey returns a lab in which the job "next" waits for the retry of "failing".
func newBlockedKey(t *testing.T, b e2e.Broker) *lab {
	l := newLab(t, b, "ordering: key")
	l.Edit("base_delay: 100ms", "base_delay: 5m")
	l.Publish("failing", `{"do":["RETRY","SUCCESS"]}`, consumer.Key("k"))
	l.Publish("next", `{}`, consumer.Key("k"))
	l.work()
	l.AwaitState("failing", tracking.StateFailed)
	return l
}

func (l *lab) awaitOutput(want string, args ...string) {
	l.T.Helper()
	e2e.Eventually(l.T, limit, fmt.Sprint(args, " prints ", want), func() bool {
		_, stdout, stderr := l.Run(e2e.Worker, args...)
		return strings.Contains(stdout+stderr, want)
	})
}

func TestABlockedKeyShowsInStatusAndItsRemedyFreesIt(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for command, runs := range map[string][]string{
		"jobs retry failing":                 {"failing", "failing", "next"},
		"jobs retry --state=retrying --yes":  {"failing", "failing", "next"},
		"jobs cancel failing":                {"failing", "next"},
		"jobs cancel --state=retrying --yes": {"failing", "next"},
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
				l := newBlockedKey(t, b)
				l.awaitOutput("key k is blocked by job failing", "stats")
				if !strings.Contains(command, "--state") {
					l.awaitOutput("consumer "+command, "status")
				}
				l.command(strings.Fields(command)...)
				l.AwaitState("next", tracking.StateComplete)
				wantRuns(t, l.ReadLedger(), runs...)
				l.AwaitEmpty("play", limit)
				if strings.Contains(l.command("stats"), "blocked") {
					t.Error("the key is still shown as blocked")
				}
			})
		})
	}
}

func TestCommandsSeeTheJobsThatWaitUnderKeys(t *testing.T) {
	t.Parallel()
	e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, fairByTenant)
		l.Edit("processes:\n", "processes:\n  plain: {transport: "+b.Transport()+", queue: plain}\n")
		l.OpenProducer(all.Transports())
		moved := l.PublishMany("a", 3, tenant("a"))
		l.awaitOutput("most jobs wait for a (3)", "stats")
		l.awaitOutput(moved[2], "peek", "--process=play")
		l.command("move", "--from=play", "--to=plain")
		l.Start(e2e.Worker, nil, "run", "--process=plain")
		e2e.SameIDs(t, "runs after a move", idsOf(l.awaitRuns(3)), moved)

		l.PublishMany("b", 3, tenant("b"))
		l.command("empty", "--process=play", "--yes")
		e2e.SameIDs(t, "jobs after empty", l.Contents("play").Ready, nil)

		l.command("pause", "--process=play")
		later := l.PublishMany("c", 2, tenant("c"))
		l.Cancel(later[0])
		e2e.AwaitLog(l.T, limit, l.StartPlay(), "paused")
		e2e.SameIDs(t, "jobs of a paused queue", l.Contents("play").Ready, later)
		l.command("resume", "--process=play")
		l.AwaitEmpty("play", limit)
		wantRuns(t, l.ReadLedger()[3:], later[1])
	})
}

func TestOtherTenantsPassTheFloodOfOneThatIsHeldBack(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, c := range map[string]struct{ key, payload string }{
		"rate":        {"rate_limit: {limit: 30, per: 1h, burst: 30, by: meta.tenantId}", `{}`},
		"concurrency": {"concurrency_limit: {limit: 1, by: meta.tenantId}", `{"ms":100000}`},
		"breaker":     {"circuit_breaker: {failures: 1, probe_interval: 1h, by: meta.tenantId}", `{"do":["RETRY"]}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
				const flood = 3000
				l := newLab(t, b, fairByTenant, c.key)
				l.Push("play", "play.job", 0, flood, func(int) string { return c.payload })
				l.work()
				e2e.Eventually(t, limit, "the flood has begun", func() bool { return len(l.StartedRuns()) > 0 })
				for _, id := range l.PublishMany("other", 20, tenant("other")) {
					l.AwaitState(id, tracking.StateComplete)
				}
				left := l.Contents("play")
				if len(left.Ready) < flood-200 || len(left.Delayed) > len(l.ReadLedger())-20 {
					t.Errorf("%d jobs of the flood are ready and %d delayed, want nearly all ready and none postponed", len(left.Ready), len(left.Delayed))
				}
			})
		})
	}
}

func TestLimitsAndTurnsTakeTheirKeyFromThePayload(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, c := range map[string]struct{ key, script string }{
		"rate":        {"rate_limit: {limit: 1, per: 1h, by: body.shop.id}", `"ms":0`},
		"concurrency": {"concurrency_limit: {limit: 1, by: payload.shop.id}", `"ms":100000`},
		"breaker":     {"circuit_breaker: {failures: 1, probe_interval: 1h, by: payload.shop.id}", `"do":["RETRY"]`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
				l := newLab(t, b, "fair_by: payload.shop.id", c.key)
				l.Push("play", "play.job", 0, 500, func(int) string { return `{"shop":{"id":7},` + c.script + "}" })
				host := l.work()
				e2e.Eventually(t, limit, "the flood has begun", func() bool { return len(l.StartedRuns()) > 0 })
				l.Publish("other", `{"shop":{"id":8}}`)
				l.AwaitState("other", tracking.StateComplete)
				l.awaitOutput("most jobs wait for 7 (", "stats")
				if strings.Contains(host.Stderr.String(), "key.missing") {
					t.Error("the host warns of a missing key")
				}
			})
		})
	}
}

func TestAKeyFromThePayloadOutlastsARetryByHandAndAMove(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, "ordering: key", "order_by: payload.account", "retry_order: strict")
		l.Edit("base_delay: 100ms", "base_delay: 5m", "processes:\n", "processes:\n  other: {transport: "+b.Transport()+", queue: other, ordering: key}\n")
		l.Publish("failing", `{"account":7,"do":["RETRY","SUCCESS"]}`)
		l.Publish("next", `{"account":"7"}`)
		host := l.work()
		l.awaitOutput("key 7 is blocked by job failing", "stats")
		l.command("jobs", "retry", "failing")
		l.AwaitState("next", tracking.StateComplete)
		wantRuns(t, l.ReadLedger(), "failing", "failing", "next")
		host.Stop(limit)

		l.Publish("moved", `{"account":8}`)
		l.command("move", "--from=play", "--to=other")
		l.awaitOutput("most jobs wait for 8 (1)", "stats", "--process=other")
	})
}

func TestJobsOfEverySourceWaitUnderTheirKey(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, "ordering: key", "retry_order: strict", "idempotency: {ttl: 1h}")
		l.Edit("base_delay: 100ms", "base_delay: 5m")
		_, db := l.addDatabase()
		l.Publish("failing", `{"do":["RETRY","SUCCESS"]}`, consumer.Key("k"))
		l.work()
		l.AwaitState("failing", tracking.StateFailed)
		envelope := func(id string) string { return e2e.WithMeta(e2e.Envelope(id, "play.job", `{}`), "partitionKey", "k") }

		b.Push(t, "play", []string{envelope("pushed")})
		l.Publish("published", `{}`, consumer.Key("k"))
		db.Exec("INSERT INTO consumer_outbox (process, job) VALUES ('play', ?)", envelope("relayed"))
		l.awaitRelay(db)
		l.command("workflows", "submit", l.writeFile("id: w\nsteps: {step: {process: play, type: play.job, meta: {partitionKey: k}}}"))
		l.awaitOutput("with 4 behind it", "stats")
		l.command("jobs", "retry", "failing")

		ran := idsOf(l.awaitRuns(6))
		if !slices.Equal(ran[:5], []string{"failing", "failing", "pushed", "published", "relayed"}) || !strings.HasPrefix(ran[5], "wf_") {
			t.Errorf("the jobs ran as %v", ran)
		}
		l.awaitOutput("succeeded", "workflows", "ls")
	}, "Redis", "PostgreSQL")
}

func TestALostStepOfAKeyedQueueIsPublishedAgainAndABlockedOneIsNot(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachKeyed(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, "ordering: key", "retry_order: strict")
		l.Edit("base_delay: 100ms", "base_delay: 5m")
		l.Edit("processes:\n", "processes:\n  fair: {transport: "+b.Transport()+", queue: fair, "+fairByTenant+"}\n")
		l.Publish("failing", `{"do":["RETRY","SUCCESS"]}`, consumer.Key("k"))
		l.command("workflows", "submit", l.writeFile("id: blocked\nsteps: {step: {process: play, type: play.job, meta: {partitionKey: k}}}"))
		l.command("workflows", "submit", l.writeFile("id: lost\nsteps: {step: {process: fair, type: play.job, meta: {tenantId: a}}}"))
		// With another state, the command cannot tell the workflow that it has deleted its step.
		config := l.ReadConfig()
		l.Edit("tracking: {transport: store}", "", "state: {transport: store}", "state: {transport: store, prefix: other}")
		l.command("empty", "--process=fair", "--yes")
		l.Configure(config)

		host := l.Start(e2e.Worker, nil, "run", "--all")
		l.awaitOutput("lost", "workflows", "ls", "--state=succeeded")
		l.awaitOutput("with 1 behind it", "stats")
		l.command("jobs", "retry", "failing")
		l.awaitOutput("blocked", "workflows", "ls", "--state=succeeded")
		if len(host.Entries("workflow.step_lost")) != 1 || len(l.ReadLedger()) != 4 {
			t.Errorf("%d runs, want 4 and one lost step:\n%s", len(l.ReadLedger()), host.Stderr.Tail())
		}
	})
}

func TestMappedMessagesAreFiledUnderTheirMappedKey(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, "ordering: key", "format: raw", "mapping: {type: body.type, id: body.id, meta: {partitionKey: body.account}}")
		var bodies []string
		for i := range 48 {
			bodies = append(bodies, fmt.Sprintf(`{"type":"play.job","id":"play-%06d","account":%q,"ms":%d}`, i, keyOf(i), 48-i))
		}
		b.Push(t, "play", bodies)
		l.work()
		l.work()
		l.wantKeyOrder(len(bodies))
	}, "Redis", "PostgreSQL")
}
