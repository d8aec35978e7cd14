package postgres

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// quick makes crashes cheap to test.
var quick = Options{Lease: 2 * time.Second, Poll: 50 * time.Millisecond}

func TestConformance(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		drivertest.Run(t, &harness{server: f.server, url: f.url, db: f.db})
	})
}

func TestConformanceOfAKeyedQueue(t *testing.T) {
	testenv.Full(t)
	onEachServer(t, func(t *testing.T, f *fixture) {
		drivertest.Run(t, &harness{server: f.server, url: f.url, db: f.db, fairBy: "meta.tenantId"})
	})
}

// harness connects each driver to the server through a proxy of its own.
type harness struct {
	server *testsql.Server
	url    string
	db     *pgxdb.DB
	fairBy string
	queues atomic.Int64
}

var (
	_ drivertest.Cutter     = (*harness)(nil)
	_ drivertest.Outage     = (*harness)(nil)
	_ drivertest.Expirer    = (*harness)(nil)
	_ drivertest.ReplyLoser = (*harness)(nil)
)

// proxied is the driver of one simulated worker process.
type proxied struct {
	*Driver
	proxy *testproxy.Proxy
}

func openProxied(t testing.TB, server *testsql.Server, address string, options Options) proxied {
	t.Helper()
	proxy := testproxy.Start(t, server.Addr())
	u, err := url.Parse(address)
	testenv.Must(t, err)
	u.Host = proxy.Addr()
	d, err := Open(u.String(), options)
	testenv.Must(t, err)
	return proxied{Driver: d, proxy: proxy}
}

func (p proxied) down() {
	p.proxy.Refuse(true)
	p.proxy.Cut()
}

func (p proxied) up() { p.proxy.Refuse(false) }

// loseReply closes the connection instead of passing on the reply to the next commit of a transaction that
// has sent text. The statements that only prepare it pass.
func (p proxied) loseReply(text string) {
	var mu sync.Mutex
	var marked int64
	var done bool
	p.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case done:
		case c.Direction == testproxy.ToClient && bytes.Contains(c.Bytes, []byte(text)):
			marked = c.Connection
		}
		if done || c.Connection != marked || c.Direction != testproxy.ToClient {
			return testproxy.Pass
		}
		if !bytes.Contains(c.Bytes, []byte("Z\x00\x00\x00\x05I")) { // The server is ready, and in no transaction.
			return testproxy.Drop
		}
		done = true
		return testproxy.Cut
	})
}

func (h *harness) Binding(t testing.TB) core.Binding {
	testserver.Admit(t)
	return core.Binding{Queue: fmt.Sprintf("q%d", h.queues.Add(1)), Options: quick, FairBy: h.fairBy}
}

func (h *harness) Open(t testing.TB) core.Driver { return openProxied(t, h.server, h.url, quick) }

func (h *harness) Crash(_ testing.TB, d core.Driver) { d.(proxied).down() }

func (h *harness) Held(t testing.TB, b core.Binding) (held drivertest.Held) {
	// The retry of a filed job is ready once it is filed again.
	const everything = `SELECT CASE WHEN owner <> 0 THEN 'running' WHEN due_at > now() OR key_id IS NOT NULL AND due_at >= ` + jobtable.FiledUntil + ` THEN 'delayed' ELSE 'ready' END, body, id
		FROM {schema}.consumer_jobs WHERE queue = $1
		UNION ALL SELECT 'dead', record, id FROM {schema}.consumer_dead_jobs WHERE queue = $1 ORDER BY id`
	testenv.Must(t, broker.Run(context.Background(), h.db, broker.Query(func(row pgsql.Row) error {
		var state string
		var body []byte
		err := row.Scan(&state, &body, nil)
		switch state {
		case "running":
			held.InFlight = append(held.InFlight, body)
		case "delayed":
			held.Delayed = append(held.Delayed, body)
		case "ready":
			held.Ready = append(held.Ready, body)
		default:
			held.Dead = append(held.Dead, deadletter.Read(body).Record)
		}
		return err
	}, everything, b.Queue)))
	return held
}

func (h *harness) Limits() drivertest.Limits {
	return drivertest.Limits{Late: 2 * time.Second, Recovery: 3 * time.Second, Patience: patience}
}

func (h *harness) Cut(_ testing.TB, d core.Driver) { d.(proxied).proxy.Cut() }

func (h *harness) Down(_ testing.TB, d core.Driver) { d.(proxied).down() }

func (h *harness) Up(_ testing.TB, d core.Driver) { d.(proxied).up() }

func (h *harness) Freeze(_ testing.TB, d core.Driver) { d.(proxied).proxy.Stall(testproxy.ToServer) }

func (h *harness) Thaw(_ testing.TB, d core.Driver) { d.(proxied).proxy.Resume(testproxy.ToServer) }

func (h *harness) LoseReply(_ testing.TB, d core.Driver) { d.(proxied).loseReply("INSERT 0 1\x00") }

// Expire deletes the driver's leases and recovers their jobs, as another worker would.
func (h *harness) Expire(t testing.TB, d core.Driver) {
	for _, s := range groupOf(d.(proxied).Driver).Sources.All() {
		testenv.Must(t, broker.Run(context.Background(), h.db, pgsql.Exec(`DELETE FROM {schema}.consumer_leases WHERE id = $1`, s.CurrentLease().ID)))
		queues := []string{s.Binding.Queue}
		testenv.Must(t, lease.RequeueAllOrphans(context.Background(), h.db, queues, queues, func(lease.Orphans) {}))
	}
}
