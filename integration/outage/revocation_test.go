package outage

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// lockout matches the words in which the servers refuse a user.
var lockout = regexp.MustCompile(`(?i)permission|NOPERM|WRONGPASS|refuse|authoriz|authentication|does not exist|invalid role`)

// useStores puts the stores on the broker, if it can hold them.
func useStores(l *e2e.Lab) {
	transport := l.Broker.Transport()
	switch l.Broker.(type) {
	case *e2e.Kafka, *e2e.RabbitMQ:
		transport = "stores"
		l.Edit("transports:\n", "transports:\n  stores: {url: \""+testredis.Start(l.T).URL()+"\"}\n")
	}
	l.Append(fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n", transport))
}

// wantRetriedWork makes the host publish, fetch and store retries.
func (s *rotatingHost) wantRetriedWork() {
	s.T.Helper()
	s.wantWork()
	ids := s.Push("play", "play.job", 20*s.jobs, 20, func(int) string { return `{"do":["RETRY","SUCCESS"]}` })
	s.AwaitSuccess(time.Minute, ids...)
	e2e.AwaitReadiness(s.T, s.host.AdminAddr(), http.StatusOK, time.Minute)
}

func TestWorkGoesOnWithANewUserAfterTheOldOneIsRevoked(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) accounts{
		"PostgreSQL": func(t *testing.T) accounts { return postgresAccounts(t, testsql.Postgres) },
		"PgBouncer":  func(t *testing.T) accounts { return postgresAccounts(t, testsql.PgBouncer) },
		"Redis":      redisAccounts,
		"RabbitMQ3":  func(t *testing.T) accounts { return rabbitMQAccounts(t, testrabbit.V3) },
		"RabbitMQ4":  func(t *testing.T) accounts { return rabbitMQAccounts(t, testrabbit.V4) },
		"Kafka":      kafkaAccounts,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			users, file := start(t), filepath.Join(t.TempDir(), "url")
			l := e2e.NewAdmin(t, users.broker)
			l.Edit(users.broker.URL(), "file:"+file)
			useStores(l)
			writeText(t, file, users.add("first"))
			s := startRotatingHost(l)
			s.wantRetriedWork()

			writeText(t, file, users.add("second"))
			users.revoke("first")
			s.wantRetriedWork()

			users.revoke("second") // This time the file lags behind the server.
			s.awaitLockout()
			if code, _, stderr := l.Run(e2e.Worker, "run", "--all"); code != 78 {
				t.Errorf("a host that starts with the revoked user exits with %d: %s", code, stderr)
			}
			writeText(t, file, users.add("third"))
			s.wantRetriedWork()
			s.wantNoLog("process.failed", "job.dead")
		})
	}
}

// awaitLockout returns once publishes fail as in an outage, and the status names the cause.
func (s *rotatingHost) awaitLockout() {
	s.T.Helper()
	e2e.Eventually(s.T, 2*time.Minute, "a publish fails, and the status says why", func() bool {
		s.jobs++
		status, body := postJob(s.host.AdminAddr(), fmt.Sprint("job-", s.jobs), "{}")
		if status != http.StatusCreated && status != http.StatusBadGateway {
			s.T.Fatalf("a publish was answered with %d: %s", status, body)
		}
		if status == http.StatusCreated {
			// RabbitMQ keeps the permissions of a channel until that has been idle for a second or more.
			<-time.After(3 * time.Second)
			return false
		}
		_, report := e2e.Get(s.host.AdminAddr(), "/api/v1/status")
		_, problems, _ := strings.Cut(report, `"severity":"critical"`)
		return lockout.MatchString(problems)
	})
}

func TestAnOutboxGoesOnWithANewUserAfterTheOldOneIsDropped(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	// MySQL's sessions keep their privileges on a whole database, but lose those on a table.
	onTables := []string{"CREATE USER NAME", "GRANT ALL ON consumer_outbox TO NAME"}
	for kind, create := range map[testsql.Kind][]string{testsql.Postgres: {"CREATE USER NAME IN ROLE test"}, testsql.MariaDB: onTables} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			db, file := testsql.Start(t, kind).Migrated(t), filepath.Join(t.TempDir(), "url")
			switchTo := func(user string) {
				for _, statement := range create {
					db.Exec(strings.Replace(statement, "NAME", user, 1))
				}
				writeText(t, file, strings.Replace(db.URL, "test@", user+"@", 1))
			}
			l := e2e.NewRedisAdmin(t)
			l.Append(`databases: {app: {url: "file:` + file + "\"}}\noutbox: {database: app}\n")
			wantRelayed := func(id string) {
				db.Exec("INSERT INTO consumer_outbox (process, job) VALUES ('play', ?)", e2e.Envelope(id, "play.job", "{}"))
				l.AwaitSuccess(time.Minute, id)
			}
			switchTo("old_user")
			l.Start(e2e.Worker, nil, "run", "--all")
			wantRelayed("before")
			switchTo("new_user")
			db.Exec("DROP USER old_user")
			wantRelayed("after")
		})
	}
}
