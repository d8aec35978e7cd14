package frameworks

import (
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	firstRelease  = "release-1"
	secondRelease = "release-2"
	ordersPerStep = 20
)

// Accept runs the acceptance scenario. It returns the host, which still runs, as does the web server.
func (s *Site) Accept() *e2e.Program {
	s.t.Helper()
	run := scenario{Site: s}
	s.StartWeb()

	s.t.Log("publishing while no host runs")
	run.order(ordersPerStep)
	host := s.StartHost()
	run.awaitOrders()

	s.t.Log("restarting PostgreSQL between jobs")
	s.RestartPostgres()
	run.order(ordersPerStep)
	run.awaitOrders()

	s.t.Log("deploying under load")
	run.deploy(host)
	run.awaitOrders()
	return host
}

// scenario numbers the orders of one run from 1.
type scenario struct {
	*Site
	orders int
}

func (s *scenario) order(n int) {
	s.t.Helper()
	for range n {
		s.orders++
		s.Post(fmt.Sprintf("/orders/%d", s.orders))
	}
}

// deploy reloads the host with jobs waiting, and keeps publishing until the new code has run.
func (s *scenario) deploy(host *e2e.Program) {
	s.t.Helper()
	s.switchRelease()
	s.order(ordersPerStep)
	host.Signal(syscall.SIGHUP)
	deadline := time.Now().Add(2 * Patience)
	for s.count("SELECT count(*) FROM done WHERE release = '"+secondRelease+"'") < ordersPerStep {
		if time.Now().After(deadline) {
			s.t.Fatalf("the new release has not run %d of %d jobs", ordersPerStep, s.orders)
		}
		s.order(5)
	}
}

// awaitOrders waits until every order is done and its job has left the broker.
func (s *scenario) awaitOrders() {
	s.t.Helper()
	e2e.Eventually(s.t, Patience, fmt.Sprintf("%d orders are done", s.orders), func() bool {
		s.checkNoDeadLetter()
		return s.count("SELECT count(DISTINCT id) FROM done") == s.orders
	})
	s.Lab.AwaitEmpty("app", Patience)
	s.checkNoDeadLetter()
}

func (s *scenario) checkNoDeadLetter() {
	s.t.Helper()
	dead := s.Lab.Broker.DeadLetters(s.t, "app")
	if len(dead) > 0 {
		s.t.Fatalf("%d dead letters; the first: %+v", len(dead), dead[0])
	}
	if s.app.OnPostgres {
		return
	}
	rejected := s.DB.Column("SELECT error FROM consumer_outbox_rejected")
	if len(rejected) > 0 {
		s.t.Fatalf("%d rejected outbox rows; the first: %s", len(rejected), rejected[0])
	}
}

func (s *scenario) count(query string) int {
	s.t.Helper()
	n, err := strconv.Atoi(s.DB.Column(query)[0])
	testenv.Must(s.t, err)
	return n
}
