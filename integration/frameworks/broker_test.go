package frameworks

import (
	"fmt"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// startBroker creates the lab and the tables.
func (s *Site) startBroker() {
	s.t.Helper()
	outbox := ""
	if s.app.OnPostgres {
		s.Lab = e2e.NewBareLab(s.t, nil)
		s.inspectPostgres()
	} else {
		s.Lab = e2e.NewRedisLab(s.t, "")
		s.Env = append(s.Env, "REDIS_URL="+s.Lab.Server.URL())
		outbox = fmt.Sprintf("databases:\n  main: {url: %q}\noutbox: {database: main}\n", s.DB.URL)
	}
	s.Lab.Configure(fmt.Sprintf(hostConfig, s.Lab.Broker.URL(), s.Admin, s.app.Worker) + outbox)
	s.Lab.Dir = s.Dir
	code, _, stderr := s.Lab.Run(e2e.Stock, "db", "migrate")
	if code != 0 {
		s.t.Fatal(stderr)
	}
}

// inspectPostgres gives the lab new connections to the transport's schema.
func (s *Site) inspectPostgres() {
	s.Lab.Broker = &e2e.Postgres{Server: s.Postgres, DB: s.Postgres.Connect(s.t, s.DB.URLWith("schema=Jobs"))}
}
