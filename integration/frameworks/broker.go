package frameworks

import (
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// startBroker creates the lab and the tables.
func (s *Site) startBroker() {
	s.t.Helper()
	servers := fmt.Sprintf("transports:\n  broker: {url: %q}", s.DB.URLWith("schema=Jobs"))
	if s.app.OnPostgres {
		s.Lab = e2e.NewBareLab(s.t, nil)
	} else {
		s.Lab = e2e.NewRedisLab(s.t, "")
		s.Env = append(s.Env, "REDIS_URL="+s.Lab.Server.URL())
		servers = fmt.Sprintf("transports:\n  broker: {url: %q}\ndatabases:\n  main: {url: %q}\noutbox: {database: main}", s.Lab.Server.URL(), s.DB.URL)
	}
	s.Lab.Configure(fmt.Sprintf(hostConfig, servers, s.Admin, s.app.Worker))
	s.Lab.Dir = s.Dir
	code, _, stderr := s.Lab.Run(e2e.Stock, "db", "migrate")
	if code != 0 {
		s.t.Fatal(stderr)
	}
}

// isEmpty reports whether no job of a queue waits or runs, and the outbox has none.
func (s *Site) isEmpty(queue string) bool {
	s.t.Helper()
	if s.app.OnPostgres {
		return s.DB.IsEmpty(`"Jobs".consumer_jobs WHERE queue = '` + queue + "'")
	}
	return s.DB.IsEmpty("consumer_outbox") && s.Lab.Contents(queue).Waiting() == 0
}

// delayed returns the number of a queue's jobs that are not due.
func (s *Site) delayed(queue string) int {
	s.t.Helper()
	if s.app.OnPostgres {
		return len(s.DB.Column(`SELECT id FROM "Jobs".consumer_jobs WHERE due_at > now() AND queue = '` + queue + "'"))
	}
	return len(s.Lab.Contents(queue).Delayed)
}

// deadLetters returns those of a queue, oldest first.
func (s *Site) deadLetters(queue string) (letters []e2e.DeadLetter) {
	s.t.Helper()
	if !s.app.OnPostgres {
		return s.Lab.Broker.DeadLetters(s.t, queue)
	}
	for _, text := range s.DB.Column(`SELECT convert_from(record, 'UTF8') FROM "Jobs".consumer_dead_jobs WHERE queue = '` + queue + "' ORDER BY id") {
		var record struct {
			Job           json.RawMessage
			Error, Reason string
		}
		s.must(json.Unmarshal([]byte(text), &record))
		body := string(record.Job)
		letters = append(letters, e2e.DeadLetter{ID: e2e.IDOf(body), Reason: record.Reason, Err: record.Error, Body: body})
	}
	return letters
}
