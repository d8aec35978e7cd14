package outage

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

// life is a healthy deployment, whose broker and state store have logins in files.
type life struct {
	*e2e.Lab
	users     accounts
	brokerURL string
	store     *secrets
	hosts     []*e2e.Program
	producer  e2e.Producer
	ids       []string
}

func TestTenMinutesOfNormalLifePostNothingAndWarnOnlyOfFailedAttempts(t *testing.T) {
	testenv.Full(t)
	if !e2e.Acceptance {
		t.Skip("it takes over ten minutes: set CONSUMER_ACCEPTANCE=full")
	}
	t.Parallel()
	for name, start := range accountsOnEachBroker {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLife(t, start(t))
			l.startHost()
			l.startHost()
			for _, old := range l.hosts {
				l.live(10 * time.Second)
				l.startHost()
				old.Stop(time.Minute)
			}
			l.rotate()
			l.live(15 * time.Second)
			l.startHost()
			// Hosts may disagree on their config for ten minutes.
			end := time.Now().Add(11 * time.Minute)
			l.push(3, `{"do":["RETRY","RETRY","RETRY","RETRY","RETRY","RETRY","SUCCESS"]}`)
			l.live(90 * time.Second)
			l.push(1200, `{"ms":1000}`)
			for time.Now().Before(end) {
				l.live(time.Minute)
				l.push(300, "{}")
			}
			l.hosts[2].Stop(time.Minute)
			l.live(10 * time.Second)
			l.AwaitSuccess(time.Minute, l.ids...)
			l.wantQuietLogs()
		})
	}
}

func newLife(t *testing.T, users accounts) *life {
	l := &life{Lab: e2e.NewAdmin(t, users.broker), users: users, brokerURL: filepath.Join(t.TempDir(), "url"), store: newSecrets(t, guardedRedis(t))}
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		post, _ := io.ReadAll(r.Body)
		t.Errorf("posted: %s", post)
	}))
	t.Cleanup(chat.Close)
	tracking := users.broker.Transport()
	switch users.broker.(type) {
	case *e2e.Kafka, *e2e.RabbitMQ:
		tracking = "store"
	}
	writeText(t, l.brokerURL, users.add("first"))
	l.Edit(users.broker.URL(), "file:"+l.brokerURL, "transports:\n", "transports:\n  store: {"+l.store.entry()+"}\n",
		"concurrency: 8", "concurrency: 4", "{type: fixed, max_attempts: 3, base_delay: 100ms, jitter: 0}", "{max_attempts: 25, base_delay: 1s}")
	l.Configure(strings.NewReplacer("session_timeout: 2s", "partitions: 8", ": 2s", ": 30s").Replace(l.ReadConfig()))
	l.Extend("backlog_warning: 1m")
	l.Append(fmt.Sprintf("state: {transport: store}\ntracking: {transport: %s}\nnotify: {url: %q}\n", tracking, chat.URL))
	l.producer = e2e.NewProducer(t, l.Connect(all.Transports()))
	return l
}

func (l *life) startHost() {
	host := l.Start(e2e.Worker, nil, "run", "--all")
	e2e.AwaitReadiness(l.T, host.AdminAddr(), http.StatusOK, time.Minute)
	l.hosts = append(l.hosts, host)
}

func (l *life) push(jobs int, payload string) {
	for range jobs {
		id := fmt.Sprint("job-", len(l.ids))
		l.producer.Publish(id, payload)
		l.ids = append(l.ids, id)
	}
}

func (l *life) live(length time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(2 * time.Second) {
		l.push(2, `{"ms":50}`)
	}
}

// rotate changes the user of the broker, and the user, password and certificate of the store.
func (l *life) rotate() {
	writeText(l.T, l.brokerURL, l.users.add("second"))
	s := l.store
	s.password += "x"
	client := s.broker.(e2e.Redis).Server.Client()
	testenv.Must(l.T, client.Do(l.T.Context(), "ACL", "SETUSER", "successor", "on", ">"+s.password, "~*", "&*", "+@all").Err())
	s.url = strings.Replace(s.url, "worker", "successor", 1)
	s.certificate = s.ca.Issue("worker", time.Now().Add(time.Hour))
	s.deliver()
}

func (l *life) wantQuietLogs() {
	failures := 0
	for _, host := range l.hosts {
		failures += len(host.Entries("job.retry"))
		for _, warning := range warningsOf(linesOf(host)) {
			l.T.Errorf("logged: %s", warning)
		}
	}
	if failures != 3*6 {
		l.T.Errorf("%d failed attempts are logged", failures)
	}
}
