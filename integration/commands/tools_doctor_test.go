package commands

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport"
)

func durableRedis(t *testing.T, args ...string) e2e.Redis {
	return e2e.NewRedis(testredis.Start(t, append([]string{"--appendonly", "yes"}, args...)...))
}

func TestDoctorPassesOnHealthyBrokersAndChangesNothing(t *testing.T) {
	t.Parallel()
	redis := durableRedis(t)
	l := newToolLab(t, redis, e2e.NewRabbitMQ(t, testrabbit.V3, "quorum"), e2e.NewKafka(t))
	before := runTool(l, 1, "topology", "diff")
	runTool(l, 0, "doctor")
	if after, keys := runTool(l, 1, "topology", "diff"), e2e.Keys(t, redis.Server.Client(), "*"); after != before || len(keys) > 0 {
		t.Errorf("doctor left the keys %v and the objects:\n%s", keys, after)
	}
	runTool(l, 0, "topology", "apply")
	report := runTool(l, 0, "doctor")
	t.Log(report)
	if !strings.Contains(report, "static_id") {
		t.Error("the report does not explain static_id")
	}
}

// The transports' own tests cover the remaining broker settings.
func TestDoctorFindsMisconfigurations(t *testing.T) {
	t.Parallel()
	server := func(args ...string) func(*testing.T) *e2e.Lab {
		return func(t *testing.T) *e2e.Lab { return newToolLab(t, durableRedis(t, args...)) }
	}
	changed := func(change func(*e2e.Lab, *testredis.Server)) func(*testing.T) *e2e.Lab {
		return func(t *testing.T) *e2e.Lab {
			b := durableRedis(t)
			l := newToolLab(t, b)
			change(l, b.Server)
			return l
		}
	}
	edited := func(old, replacement string) func(*testing.T) *e2e.Lab {
		return changed(func(l *e2e.Lab, _ *testredis.Server) { l.Edit(old, replacement) })
	}
	command := func(args ...any) func(*testing.T) *e2e.Lab {
		return changed(func(l *e2e.Lab, s *testredis.Server) { s.Client().Do(l.T.Context(), args...) })
	}
	for name, c := range map[string]struct {
		setup    func(*testing.T) *e2e.Lab
		code     int
		mentions string
	}{
		"broker down":        {changed(func(_ *e2e.Lab, s *testredis.Server) { s.Stop() }), 69, "start the server"},
		"wrong login":        {edited("redis://", "redis://nobody:hunter2@"), 1, "password"},
		"missing permission": {command("ACL", "SETUSER", "default", "-zadd"), 1, "zadd"},
		"eviction":           {server("--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru"), 1, "noeviction"},
		"no persistence":     {server("--appendonly", "no", "--save", ""), 1, "appendonly"},
		"stranded priority":  {command("LPUSH", readyKey+":high", "{}"), 0, "priority: levels"},
		"log only":           {edited("queue: play", "queue: play, dead_letter: {driver: log_only}"), 1, "log_only"},
		"drop oldest":        {edited("queue: play", "queue: play, dead_letter: {max_len: 5, on_full: drop_oldest}"), 1, "newest 5"},
		"missing command":    {edited("log: {}", "exec: {command: [./missing.sh]}"), 1, "missing.sh"},
		"timeouts conflict":  {edited("log: {}", `http: {url: "http://127.0.0.1:1", timeout: 5m}`), 0, "exceeds handler_timeout 2m"},
		"no handlers":        {edited("handlers:\n  play.job: {log: {}}\n", ""), 0, "no handlers"},
		"RabbitMQ login":     {wrongRabbitLogin, 1, "password"},
		"Kafka replicas":     {tooFewKafkaReplicas, 0, "min.insync.replicas"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			findings := runToolJSON[[]host.Finding](c.setup(t), c.code, "doctor")
			found := slices.ContainsFunc(findings, func(f host.Finding) bool {
				problem := f.Severity != transport.SeverityOK && f.Severity != transport.SeverityInfo
				return problem && f.Consequence != "" && f.Fix != "" && strings.Contains(strings.ToLower(fmt.Sprint(f)), c.mentions)
			})
			if !found || strings.Contains(fmt.Sprint(findings), "hunter2") {
				t.Errorf("want a problem that mentions %q, and no password: %+v", c.mentions, findings)
			}
		})
	}
}

func wrongRabbitLogin(t *testing.T) *e2e.Lab {
	b := e2e.NewRabbitMQ(t, testrabbit.V3, "quorum")
	l := newToolLab(t, b)
	l.Edit(b.URL(), "amqp://nobody:hunter2@"+b.Addr())
	return l
}

func tooFewKafkaReplicas(t *testing.T) *e2e.Lab {
	b := e2e.NewKafka(t)
	b.Add(t, b.Queue("play"), 1, "min.insync.replicas=2")
	return newToolLab(t, b)
}
