package postgres

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// throttle makes a server work on one request at a time, each for the duration in cost. Planning takes twice as long, and
// a new connection five times. So clients that reconnect after a timeout add to the load, as on a real server.
func throttle(proxy *testproxy.Proxy, cost *atomic.Int64) {
	var processor sync.Mutex
	isKnown := map[int64]bool{}
	proxy.Filter(func(chunk testproxy.Chunk) testproxy.Action {
		if chunk.Direction == testproxy.ToClient {
			return testproxy.Pass
		}
		processor.Lock()
		defer processor.Unlock()
		work := time.Duration(cost.Load())
		if !isKnown[chunk.Connection] {
			work *= 5
		} else if bytes.HasPrefix(chunk.Bytes, []byte("P")) {
			work *= 2
		}
		isKnown[chunk.Connection] = true
		time.Sleep(work)
		return testproxy.Pass
	})
}

func TestAFleetRecoversFromADatabaseThatWasSlowForAMinute(t *testing.T) {
	t.Parallel()
	const hosts = 6
	l := newBusyLab(t)
	proxy := l.Proxy(t)
	var cost atomic.Int64
	throttle(proxy, &cost)
	url := strings.Replace(l.URL(), l.Addr(), proxy.Addr(), 1) + "&application_name=fleet"
	for range hosts {
		l.Start(e2e.Worker, []string{"HOST_URL=" + url}, "run", "--all")
	}
	e2e.Eventually(t, 3*limit, "all hosts work", func() bool { return len(l.DB.Column("SELECT id FROM consumer_leases WHERE id > 0")) >= hosts })
	ids := l.push(0, 300)
	l.AwaitSuccess(3*limit, ids...)

	before := proxy.Connections()
	cost.Store(int64(60 * time.Millisecond))
	for range 60 {
		ids = append(ids, l.push(len(ids), 10)...)
		time.Sleep(time.Second)
	}
	opened := proxy.Connections() - before
	// The pools fill up. Until a host has seen a late reply it can lose each connection, which costs a cancellation and a login.
	if opened > 3*hosts*pgxdb.DefaultPoolSize {
		t.Errorf("the hosts have opened %d connections to the slow server, so they keep replacing them", opened)
	}
	cost.Store(int64(2 * time.Millisecond)) // The server has little capacity to spare.
	ended := time.Now()
	l.AwaitSuccess(6*limit, ids...)
	l.AwaitEmpty("play", 3*limit)
	t.Logf("the slow minute has cost %d connections, and its backlog %s", opened, time.Since(ended))

	cost.Store(0)
	e2e.Eventually(t, 3*limit, "each host is back to three connections", func() bool {
		return len(l.DB.Column("SELECT pid FROM pg_stat_activity WHERE application_name = 'fleet'")) <= 3*hosts
	})
}
