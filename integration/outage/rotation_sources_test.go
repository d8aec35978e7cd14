package outage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

const storesOnRedis = "state: {transport: redis}\ntracking: {transport: redis}\n"

// rotatingHost is a host whose jobs need both stores.
type rotatingHost struct {
	*e2e.Lab
	host *e2e.Program
	jobs int
}

func startRotatingHost(l *e2e.Lab) *rotatingHost {
	l.Extend("idempotency: {ttl: 1h}")
	s := &rotatingHost{Lab: l, host: l.Start(e2e.Worker, nil, "run", "--all")}
	s.wantWork()
	return s
}

func (s *rotatingHost) wantWork() {
	s.T.Helper()
	var id string
	e2e.Eventually(s.T, time.Minute, "a job is accepted", func() bool {
		s.jobs++
		id = fmt.Sprint("job-", s.jobs)
		status, _ := postJob(s.host.AdminAddr(), id, "{}")
		return status == http.StatusCreated
	})
	s.awaitPage("/jobs/"+id, `"state":"complete"`, true)
}

func (s *rotatingHost) awaitPage(path, text string, isThere bool) {
	s.T.Helper()
	e2e.Eventually(s.T, time.Minute, fmt.Sprintf("%s has %q: %v", path, text, isThere), func() bool {
		status, body := e2e.Get(s.host.AdminAddr(), "/api/v1"+path)
		if strings.Contains(body+s.host.Stderr.String(), passwordMark) {
			s.T.Fatalf("a password is in the log or in %s", body)
		}
		return status == http.StatusOK && strings.Contains(body, text) == isThere
	})
}

func (s *rotatingHost) reload(edits ...string) {
	s.T.Helper()
	s.Edit(edits...)
	before := len(s.host.Entries("config.reloaded"))
	s.host.Signal(syscall.SIGHUP)
	e2e.Eventually(s.T, time.Minute, "the host has reloaded", func() bool { return len(s.host.Entries("config.reloaded")) > before })
}

func (s *rotatingHost) wantNoLog(messages ...string) {
	s.T.Helper()
	if found := s.host.Entries(messages...); len(found) > 0 {
		s.T.Errorf("the host has logged %v", found)
	}
}

func guardedRedisLab(t *testing.T) (*e2e.Lab, *secrets) {
	files := newSecrets(t, guardedRedis(t))
	l := e2e.NewAdmin(t, files.broker)
	l.Edit(`url: "`+files.broker.URL()+`"`, files.entry(), "processes:", storesOnRedis+"processes:")
	return l, files
}

func TestAReloadGivesTheStoresNewCredentials(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, files := guardedRedisLab(t)
	l.Extend("isolation: os")
	s := startRotatingHost(l)
	files.replacePassword()
	files.deliver()
	s.reload()
	s.wantWork()

	files.replacePassword()
	s.reload("file:"+files.path("url"), strings.Replace(files.url, "PASSWORD", files.password, 1))
	s.wantWork()

	files.replacePassword()
	s.reload("tls:", "password_command: [echo, "+files.password+"], tls:")
	s.wantWork()
	s.wantNoLog("state.restart_needed", "tracking.not_reloaded")
}

func TestAChildThatStartsWithRevokedAndExpiredCredentialsWaitsForNewOnes(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, files := guardedRedisLab(t)
	l.Extend("isolation: os")
	l.Extend("restart: {limit: 1, max: 1s}")
	l.Run(e2e.Worker, "config", "check") // The program is built before the certificate's time runs.
	lasting := files.certificate
	expiry := time.Now().Add(20 * time.Second)
	files.certificate = files.ca.Issue("worker", expiry)
	files.deliver()
	s := startRotatingHost(l)
	files.certificate = lasting
	files.deliver()
	e2e.Eventually(t, time.Minute, "the loaded certificate has expired", func() bool { return time.Now().After(expiry) })

	files.replacePassword()
	if err := syscall.Kill(l.ReadLedger()[0].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	e2e.Eventually(t, time.Minute, "new children are refused", func() bool {
		return slices.ContainsFunc(s.host.Entries("process.unreachable"), func(e e2e.LogEntry) bool { return e.Count >= 3 })
	})
	files.deliver()
	s.wantWork()
	if crashes := s.host.Entries("process.crashed"); len(crashes) != 1 {
		t.Errorf("one kill has counted as %v", crashes)
	}
}

func TestStatusShowsWhatAHostCouldNotApply(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, files := guardedRedisLab(t)
	s := startRotatingHost(l)
	for _, fault := range []struct{ file, content, says string }{
		{"url", "", "is empty"},
		{"url", "rediss://worker:other" + passwordMark + "@" + e2e.FreeAddress(t), "needs a reload"},
		{"tls.key", readText(t, files.ca.Issue("other", time.Now().Add(time.Hour)).Key), "not a matching PEM key pair"},
	} {
		writeText(t, files.path(fault.file), fault.content)
		files.admit(files.password)
		s.wantWork()
		s.awaitPage("/status", fault.says, true)
		files.deliver()
		s.awaitPage("/status", "config_differs:credentials", false)
	}

	changed := strings.ReplaceAll(storesOnRedis, "}", ", prefix: other}")
	s.reload(storesOnRedis, changed)
	s.awaitPage("/status", "state and tracking", true)
	s.reload()
	s.awaitPage("/status", "config_differs:restart", true)
	s.host.Stop(time.Minute)
	s.host = l.Start(e2e.Worker, nil, "run", "--all")
	s.wantWork()
	s.awaitPage("/status", "config_differs:restart", false)
}

func TestSentinelsAndClustersGetANewUser(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) (string, []*testredis.Server){
		"Sentinel": func(t *testing.T) (string, []*testredis.Server) {
			w := testredis.StartSentinel(t)
			return w.URL() + "&client_name=shop&sentinel_username=USER&sentinel_password=PASSWORD", append(w.Servers, w.Sentinels...)
		},
		"Cluster": func(t *testing.T) (string, []*testredis.Server) {
			c := testredis.StartCluster(t, false)
			return c.URL(), c.Nodes
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, nodes := start(t)
			url = strings.Replace(url, "://", "://USER:PASSWORD@", 1)
			file := t.TempDir() + "/url"
			var steps []func(command ...any)
			for _, node := range nodes {
				client := node.Client() // Its connection outlasts the default user.
				steps = append(steps, func(command ...any) {
					if err := client.Do(t.Context(), command...).Err(); err != nil {
						t.Fatal(err)
					}
				})
			}
			replaceUser := func(previous, user string) {
				for _, do := range steps {
					do("ACL", "SETUSER", user, "on", ">"+passwordMark+user, "~*", "&*", "+@all")
					do("ACL", "SETUSER", previous, "off")
					if previous != "default" {
						do("CLIENT", "KILL", "USER", previous)
					}
				}
				writeText(t, file, strings.NewReplacer("USER", user, "PASSWORD", passwordMark+user).Replace(url))
			}
			replaceUser("default", "first")
			s := startRotatingHost(e2e.NewRedisLabAt(t, "file:"+file, nil, strings.Replace(e2e.AdminConfig, "REPLICAS", "1", 1)+storesOnRedis))
			replaceUser("first", "second")
			s.wantWork()
		})
	}
}

func TestEachBrokerTakesItsPasswordFromACommandOrAFunction(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) guardedServer{
		"Redis": guardedRedis, "PostgreSQL": guardedPostgres, "RabbitMQ": guardedRabbitMQ, "Kafka": guardedKafka,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files := newSecrets(t, start(t))
			url := strings.Replace(files.url, ":PASSWORD", "", 1)
			writeText(t, files.path("token"), files.password)
			l := e2e.NewAdmin(t, e2e.LongSessions(files.broker))
			l.Edit(`url: "`+files.broker.URL()+`"`, files.entry()+`, password_command: [cat, "`+files.path("token")+`"]`)
			l.Edit("file:"+files.path("url"), url, "processes:", "state: {store: memory}\ntracking: {store: memory}\nprocesses:")
			s := startRotatingHost(l)

			kind, _ := all.Transports().Find(url)
			driver, err := kind.Open(transport.Endpoint{
				URL: url, TLS: files.ca.Client(files.certificate),
				Credentials: transport.PasswordFunc(func(context.Context) (string, error) {
					token, err := os.ReadFile(files.path("token"))
					return string(token), err
				}),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer driver.Close(t.Context())
			queue := files.broker.Queue("play")
			logsIn := func() bool {
				_, err := driver.(core.Inspector).Inspect(t.Context(), core.Binding{Process: queue, Queue: queue})
				return err == nil
			}
			e2e.Eventually(t, time.Minute, "the function's first password is accepted", logsIn)

			files.replacePassword()
			writeText(t, files.path("token"), files.password)
			s.wantWork()
			e2e.Eventually(t, time.Minute, "the function's second password is accepted", logsIn)
		})
	}
}

func TestAHostReportsTheFailingFunctionOfAGivenDriver(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	sealed := transport.PasswordFunc(func(context.Context) (string, error) { return "", errors.New("the vault is sealed") })
	driver, err := redis.Open(testredis.Start(t).URL(), redis.Options{Credentials: sealed})
	if err != nil {
		t.Fatal(err)
	}
	defer driver.Close(t.Context())
	service, err := host.Open(&config.Config{}, host.Options{Drivers: map[string]core.Driver{"own": driver}})
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	_, err = driver.Inspect(t.Context(), core.Binding{Queue: "play"})
	if err == nil || setuperr.Is(err) {
		t.Errorf("got %v, want an error that is retried", err)
	}
	if got := service.Connections.CredentialsError(); got != "transports.own: the password function: the vault is sealed" {
		t.Errorf("the host reports %q", got)
	}
}

// guardedDatabase returns a migrated database, and files whose URL names the certificates.
func guardedDatabase(t *testing.T, kind testsql.Kind) (*testsql.Server, testsql.DB, *secrets) {
	if kind == testsql.Postgres {
		files := newSecrets(t, guardedPostgres(t))
		files.url += "&sslmode=verify-full&sslrootcert=" + files.path("ca.pem") + "&sslcert=" + files.path("tls.crt") + "&sslkey=" + files.path("tls.key")
		b := files.broker.(*e2e.Postgres)
		if err := b.DB.Migrate(t.Context()); err != nil {
			t.Fatal(err)
		}
		return b.Server, b.DB, files
	}
	ca := testcert.NewCA(t)
	own := ca.Issue("mysql", time.Now().Add(time.Hour))
	server := testsql.Start(t, kind, "--ssl-ca="+ca.File, "--ssl-cert="+own.Cert, "--ssl-key="+own.Key)
	db := server.Migrated(t)
	db.Exec("CREATE USER worker REQUIRE X509")
	db.Exec("GRANT ALL ON " + db.Name() + ".* TO worker")
	files := newSecrets(t, guardedServer{url: strings.Replace(db.URL, "test@", "worker:PASSWORD@", 1), ca: ca, admit: func(password string) {
		db.Exec("ALTER USER worker IDENTIFIED BY '" + password + "'")
		db.Exec("ALTER INSTANCE RELOAD TLS")
		for _, id := range db.Column("SELECT id FROM information_schema.processlist WHERE user = 'worker'") {
			db.Pool.Exec("KILL " + id) // The session may have ended.
		}
	}})
	files.url += "?ssl-ca=" + files.path("ca.pem") + "&ssl-cert=" + files.path("tls.crt") + "&ssl-key=" + files.path("tls.key")
	return server, db, files
}

func TestADatabaseFollowsItsCredentials(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, kind := range []testsql.Kind{testsql.Postgres, testsql.MySQL} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			server, db, files := guardedDatabase(t, kind)
			files.deliver()
			l := e2e.NewRedisAdmin(t)
			l.Append(storesOnRedis + `databases: {app: {url: "file:` + files.path("url") + "\"}}\noutbox: {database: app}\n")
			s := startRotatingHost(l)
			var password atomic.Value
			application := server.Connect(t, strings.Replace(files.url, ":PASSWORD", "", 1))
			application.Credentials = transport.PasswordFunc(func(context.Context) (string, error) { return password.Load().(string), nil })
			wantRelayed := func(id string) {
				t.Helper()
				password.Store(files.password)
				e2e.Eventually(t, time.Minute, "the application logs in", func() bool { return application.Pool.PingContext(t.Context()) == nil })
				db.Exec("INSERT INTO consumer_outbox (process, job) VALUES ('play', ?)", e2e.Envelope(id, "play.job", "{}"))
				l.AwaitSuccess(time.Minute, id)
			}
			wantRelayed("first")
			files.replacePassword()
			files.deliver()
			wantRelayed("new-password")
			files.replaceCertificate()
			files.deliver()
			wantRelayed("new-certificate")
			// A session that was still logging in has kept the old certificate, so the host may not have read the new one yet.
			files.admit(files.password)
			wantRelayed("new-session")
			writeText(t, files.path("tls.key"), "")
			files.admit(files.password)
			wantRelayed("half-written-key")
			files.deliver()
			files.replacePassword()
			s.reload("app: {", "app: {password_command: [echo, "+files.password+"], ")
			wantRelayed("command")
		})
	}
}
