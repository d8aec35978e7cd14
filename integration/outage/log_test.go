package outage

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// logLine is a line of a host's log. A line that is not JSON, as from a client library, counts as a warning.
type logLine struct {
	Level, Msg string
	Count      int
	text       string
}

func linesOf(host *e2e.Program) (lines []logLine) {
	for text := range strings.Lines(host.Stderr.String()) {
		line := logLine{Level: "WARN", text: text}
		json.Unmarshal([]byte(text), &line)
		lines = append(lines, line)
	}
	return lines
}

// warningsOf leaves out the failed attempts, and the risks of a test's server, such as a topic with one replica.
func warningsOf(lines []logLine) (texts []string) {
	for _, line := range lines {
		if line.Level != "INFO" && line.Msg != "job.retry" && line.Msg != "broker.risk" {
			texts = append(texts, line.text)
		}
	}
	return texts
}

func TestAWrongPasswordLogsAFewLinesWithACount(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) guardedServer{
		"Redis": guardedRedis, "PostgreSQL": guardedPostgres, "RabbitMQ": guardedRabbitMQ, "Kafka": guardedKafka,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files := newSecrets(t, start(t))
			l := e2e.NewAdmin(t, files.broker)
			l.Edit(`url: "`+files.broker.URL()+`"`, files.entry(), "handler_timeout: 2s", "handler_timeout: 10m")
			useStores(l)
			l.Append("schedules: {tick: {every: 1s, process: play, type: play.job}}\n")
			s := startRotatingHost(l)
			release := filepath.Join(t.TempDir(), "release")
			ids := l.Push("play", "play.job", 0, 6, func(int) string { return `{"do":["RETRY","SUCCESS"],"until":"` + release + `"}` })
			s.awaitPage("/jobs/"+ids[0], `"state":"active"`, true)

			files.replacePassword()
			e2e.AwaitReadiness(t, s.host.AdminAddr(), http.StatusServiceUnavailable, time.Minute)
			writeText(t, release, "") // These jobs cannot be settled.
			time.Sleep(25 * time.Second)
			lines := linesOf(s.host)
			files.deliver()
			s.wantWork()

			// There is one each for the process, its settlements, its schedule, and the users of the stores.
			const most = 10
			warnings := warningsOf(lines)
			t.Logf("%d warnings in %d lines:\n%s", len(warnings), len(lines), warnings)
			if len(warnings) == 0 || len(warnings) > most {
				t.Errorf("want 1 to %d warnings", most)
			}
			e2e.Eventually(t, time.Minute, "the end of the outage is logged with a count", func() bool {
				return slices.ContainsFunc(linesOf(s.host), func(line logLine) bool { return line.Msg == "process.ready" && line.Count > 1 })
			})
		})
	}
}

func TestStartsDeploysAndARotationLogNoWarning(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range accountsOnEachBroker {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			users, file := start(t), filepath.Join(t.TempDir(), "url")
			l := e2e.NewAdmin(t, users.broker)
			l.Configure(strings.ReplaceAll(l.ReadConfig(), ": 2s", ": 15s"))
			l.Edit(users.broker.URL(), "file:"+file)
			l.Extend("rate_limit: {limit: 20}")
			l.Append("handlers: {other: {worker: {command: [sh, -c, 'sleep 1; exec cat'], count: 1}}}\n")
			useStores(l)
			writeText(t, file, users.add("first"))
			s := startRotatingHost(l)
			s.wantRetriedWork()

			old := s.host
			s.Push("play", "play.job", 1000, 100, func(int) string { return `{"ms":200}` })
			s.host = l.Start(e2e.Worker, nil, "run", "--all")
			e2e.AwaitReadiness(t, s.host.AdminAddr(), http.StatusOK, time.Minute)
			old.Stop(time.Minute)
			s.reload("concurrency: 8", "concurrency: 4")
			s.wantRetriedWork()

			writeText(t, file, users.add("second"))
			users.revoke("first")
			s.AwaitSuccess(2*time.Minute, s.Push("play", "play.job", 2000, 20, func(int) string { return `{"do":["RETRY","SUCCESS"]}` })...)
			e2e.AwaitReadiness(t, s.host.AdminAddr(), http.StatusOK, time.Minute)
			s.host.Stop(time.Minute)
			if warnings := warningsOf(append(linesOf(old), linesOf(s.host)...)); len(warnings) > 0 {
				t.Errorf("the hosts have warned:\n%s", warnings)
			}
		})
	}
}
