package outage

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testcert"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

const (
	// passwordMark is a part of every password, and must not be in any output.
	passwordMark  = "canary"
	rotationLease = 6 * time.Second
)

// secrets are the files with which hosts log in to a server.
type secrets struct {
	guardedServer
	t           *testing.T
	dir         string
	password    string
	certificate testcert.Pair
}

func newSecrets(t *testing.T, server guardedServer) *secrets {
	s := &secrets{guardedServer: server, t: t, dir: t.TempDir(), password: passwordMark}
	writeText(t, s.path("ca.pem"), readText(t, s.ca.File))
	s.replaceCertificate()
	s.deliver()
	return s
}

func (s *secrets) path(name string) string { return filepath.Join(s.dir, name) }

// entry returns the keys of the server's transport.
func (s *secrets) entry() string {
	return fmt.Sprintf(`url: "file:%s", tls: {ca: %q, cert: %q, key: %q}`, s.path("url"), s.path("ca.pem"), s.path("tls.crt"), s.path("tls.key"))
}

// replacePassword changes only the server.
func (s *secrets) replacePassword() {
	s.password += "x"
	s.admit(s.password)
}

// replaceCertificate changes only the server. Each certificate has a CA of its own, by which it is revoked.
func (s *secrets) replaceCertificate() {
	issuer := testcert.NewNamedCA(s.t, fmt.Sprint("issuer ", time.Now().UnixNano()))
	s.certificate = issuer.Issue("worker", time.Now().Add(time.Hour))
	writeText(s.t, s.ca.File, readText(s.t, s.path("ca.pem"))+readText(s.t, issuer.File))
	s.admit(s.password)
}

// deliver writes the files in place, so a host may read them in any state.
func (s *secrets) deliver() {
	writeText(s.t, s.path("url"), strings.Replace(s.url, "PASSWORD", s.password, 1)+"\n")
	writeText(s.t, s.path("tls.crt"), readText(s.t, s.certificate.Cert))
	writeText(s.t, s.path("tls.key"), readText(s.t, s.certificate.Key))
}

// postJob returns the status and the body of a publish through the REST API.
func postJob(address, id, payload string) (int, string) {
	body := fmt.Sprintf(`{"id":%q,"process":"play","type":"play.job","payload":%s}`, id, payload)
	client := http.Client{Transport: e2e.SignedIn.Transport, Timeout: 2 * time.Minute}
	response, err := client.Post("http://"+address+"/api/v1/jobs", "application/json", strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(answer)
}

// keepPublishing posts jobs until stop is called, which returns the ids of those that were accepted.
func keepPublishing(t *testing.T, address string) (stop func() []string) {
	stopped := make(chan struct{})
	result := make(chan []string)
	go func() {
		var accepted []string
		for i := 0; ; i++ {
			select {
			case <-stopped:
				result <- accepted
				return
			case <-time.After(40 * time.Millisecond):
			}
			id := fmt.Sprint("posted-", i)
			status, body := postJob(address, id, `{"ms":200}`)
			if status == http.StatusCreated {
				accepted = append(accepted, id)
			} else if status < 500 || strings.Contains(body, passwordMark) {
				t.Errorf("a publish was answered with %d: %s", status, body)
			}
		}
	}()
	stop = sync.OnceValue(func() []string {
		close(stopped)
		return <-result
	})
	t.Cleanup(func() { stop() })
	return stop
}

func TestPasswordsAndCertificatesAreReplacedUnderLoad(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	type start = func(*testing.T) guardedServer
	// Without a server of their own, the stores are on the broker.
	for name, servers := range map[string]struct{ broker, state, tracking start }{
		"Redis":      {broker: guardedRedis},
		"PostgreSQL": {broker: guardedPostgres},
		"RabbitMQ":   {guardedRabbitMQ, guardedRedis, guardedPostgres},
		"Kafka":      {guardedKafka, guardedPostgres, guardedRedis},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testserver.AdmitHeavy(t)
			queue := newSecrets(t, servers.broker(t))
			all := []*secrets{queue}
			l := e2e.NewAdmin(t, queue.broker)
			l.Edit(`url: "`+queue.broker.URL()+`"`, queue.entry(), "handler_timeout: 2s", "handler_timeout: 10m")
			l.Configure(strings.ReplaceAll(l.ReadConfig(), ": 2s", ": "+rotationLease.String()))
			for section, start := range map[string]start{"state": servers.state, "tracking": servers.tracking} {
				transport := queue.broker.Transport()
				if start != nil {
					store := newSecrets(t, start(t))
					all = append(all, store)
					transport = section
					l.Edit("transports:\n", "transports:\n  "+transport+": {"+store.entry()+"}\n")
				}
				l.Append(section + ": {transport: " + transport + "}\n")
			}
			l.Extend("idempotency: {ttl: 1h}")
			rotateUnderLoad(t, l, all)
		})
	}
}

// rotateUnderLoad runs two hosts, of which one has a child process. The first of all is the broker.
func rotateUnderLoad(t *testing.T, l *e2e.Lab, all []*secrets) {
	l.Extend("isolation: ${ISOLATION:-goroutine}")
	hosts := []*e2e.Program{l.Start(e2e.Worker, nil, "run", "--all"), l.Start(e2e.Worker, []string{"ISOLATION=os"}, "run", "--all")}
	awaitHosts := func(status int) {
		t.Helper()
		for _, host := range hosts {
			e2e.AwaitReadiness(t, host.AdminAddr(), status, 2*time.Minute)
		}
	}
	awaitWork := func() {
		t.Helper()
		awaitHosts(http.StatusOK)
		before := len(l.ReadLedger())
		e2e.Eventually(t, 2*time.Minute, "jobs run", func() bool { return len(l.ReadLedger()) >= before+50 })
	}
	awaitHosts(http.StatusOK)
	address := hosts[0].AdminAddr()
	// This job is in flight at both rotations. Two crashes would make it a suspect on any broker.
	release := filepath.Join(t.TempDir(), "release")
	if status, body := postJob(address, "long", fmt.Sprintf(`{"until":%q}`, release)); status != http.StatusCreated {
		t.Fatalf("publish: %d %s", status, body)
	}
	stopPublishing := keepPublishing(t, address)
	awaitWork()

	for i, replace := range []func(*secrets){(*secrets).replacePassword, (*secrets).replaceCertificate} {
		for _, s := range all {
			replace(s)
		}
		awaitHosts(http.StatusServiceUnavailable)
		wait.Sleep(t.Context(), rotationLease+time.Second) // The files lag behind the servers.
		if status, body := postJob(address, fmt.Sprint("refused-", i), "{}"); status < 500 {
			t.Errorf("a publish with revoked credentials was answered with %d: %s", status, body)
		}
		for _, s := range all {
			s.deliver()
		}
		awaitWork()
	}

	writeText(t, release, "")
	ids := append(stopPublishing(), "long")
	l.AwaitSuccess(2*time.Minute, ids...)
	for _, id := range ids {
		e2e.Eventually(t, time.Minute, "the record of "+id+" is complete", func() bool {
			_, record := e2e.Get(address, "/api/v1/jobs/"+id)
			return strings.Contains(record, `"state":"complete"`)
		})
	}
	signsOfCrashes := []string{"job.suspect", "job.dead", "process.crashed", "process.failed"}
	switch l.Broker.(type) {
	case e2e.Redis, *e2e.Postgres: // The others redeliver after any lost connection.
		signsOfCrashes = append(signsOfCrashes, "jobs.redelivered")
	}
	t.Logf("%d jobs, %d runs", len(ids), len(l.ReadLedger()))
	for _, host := range hosts {
		host.Stop(time.Minute)
		if blamed := host.Entries(signsOfCrashes...); len(blamed) > 0 {
			t.Errorf("a host has counted crashes: %v", blamed)
		}
		if strings.Contains(host.Stderr.String(), passwordMark) {
			t.Error("a host has logged a password")
		}
	}
}
