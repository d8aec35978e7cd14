package redis

import (
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
)

// TestConformance runs the kit with only the documented ACLs.
func TestConformance(t *testing.T) {
	t.Parallel()
	for _, kind := range []testredis.Kind{testredis.Redis, testredis.Redis8, testredis.Valkey} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			server := testredis.StartKind(t, kind)
			client := server.Client()
			url := strings.Replace(server.URL(), "redis://", "redis://"+kitUser(t, client), 1)
			drivertest.Run(t, &redisHarness{url: url, servers: []*testredis.Server{server}, raw: func(string) *goredis.Client { return client }})
			checkNothingDenied(t, client)
		})
	}
}

func TestConformanceOnACluster(t *testing.T) {
	t.Parallel()
	cluster := testredis.StartCluster(t, false)
	drivertest.Run(t, &redisHarness{url: cluster.URL(), servers: cluster.Nodes, raw: clusterRaw(t, cluster)})
}

func TestConformanceOfAKeyedQueue(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	cluster := testredis.StartCluster(t, false)
	drivertest.Run(t, &redisHarness{url: cluster.URL(), servers: cluster.Nodes, raw: clusterRaw(t, cluster), fairBy: "meta.tenantId"})
}

func TestConformanceWithSentinels(t *testing.T) {
	t.Parallel()
	sentinels := testredis.StartSentinel(t)
	client := sentinels.Client()
	drivertest.Run(t, &redisHarness{url: sentinels.URL(), servers: slices.Concat(sentinels.Servers, sentinels.Sentinels), raw: func(string) *goredis.Client { return client }})
}

func TestConformanceWithAServerThatIsKilledAndRestarted(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	drivertest.Run(t, restarts{})
}

// restarts gives each case its own persistent server, and causes outages with SIGKILL.
type restarts struct{ drivertest.Harness }

func (restarts) Bubble(t *testing.T, test func(*testing.T, drivertest.Harness)) {
	server := testredis.Start(t, "--appendonly", "yes", "--appendfsync", "always")
	client := server.Client()
	test(t, &restartHarness{redisHarness{url: server.URL(), servers: []*testredis.Server{server}, raw: func(string) *goredis.Client { return client }}})
}

type restartHarness struct{ redisHarness }

func (h *restartHarness) Cut(t testing.TB, d core.Driver) {
	h.Down(t, d)
	h.Up(t, d)
}

func (h *restartHarness) Down(testing.TB, core.Driver) { h.servers[0].Kill() }

func (h *restartHarness) Up(testing.TB, core.Driver) { h.servers[0].Restart() }

// clusterRaw finds the node of a key.
func clusterRaw(t testing.TB, c *testredis.Cluster) func(key string) *goredis.Client {
	client := c.Client()
	return func(key string) *goredis.Client {
		node, err := client.MasterForKey(context.Background(), key)
		if err != nil {
			t.Fatal(err)
		}
		return node
	}
}

// redisHarness connects each driver to the servers through its own proxies.
type redisHarness struct {
	url     string
	servers []*testredis.Server
	raw     func(key string) *goredis.Client // the server of a key
	fairBy  string

	mu     sync.Mutex
	number int // names queues and processes; guarded by mu
}

// osProcess is the driver of one simulated worker process.
type osProcess struct {
	*Driver
	name    string
	proxies []*testproxy.Proxy

	mu      sync.Mutex
	sources []*source
}

func (p *osProcess) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	s, err := p.Driver.OpenSource(ctx, b, n)
	if err == nil {
		p.mu.Lock()
		p.sources = append(p.sources, s.(*source))
		p.mu.Unlock()
	}
	return s, err
}

func (h *redisHarness) next() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.number++
	return h.number
}

func (h *redisHarness) Binding(t testing.TB) core.Binding {
	testserver.Admit(t)
	return core.Binding{Queue: fmt.Sprintf("q%d", h.next()), Options: quick, FairBy: h.fairBy}
}

func (h *redisHarness) Open(t testing.TB) core.Driver {
	e, err := broker.ParseURL(h.url)
	if err != nil {
		t.Fatal(err)
	}
	p := &osProcess{name: fmt.Sprintf("p%d", h.next())}
	e.Options.ClientName = p.name
	// The servers announce their real addresses, so the dialer maps them to the proxies.
	through := map[string]string{}
	for _, server := range h.servers {
		proxy := testproxy.Start(t, server.Addr)
		through[server.Addr] = proxy.Addr()
		p.proxies = append(p.proxies, proxy)
	}
	plain := &net.Dialer{Timeout: broker.DialTimeout}
	e.Options.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return plain.DialContext(ctx, network, through[addr])
	}
	p.Driver, err = newDriver(e, quick)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (h *redisHarness) Crash(t testing.TB, d core.Driver) {
	p := d.(*osProcess)
	h.Down(t, d)
	deadline := time.Now().Add(waitTimeout)
	for _, server := range h.servers {
		client := goredis.NewClient(&goredis.Options{Addr: server.Addr})
		for strings.Contains(client.ClientList(context.Background()).Val(), "name="+p.name+" ") {
			if time.Now().After(deadline) {
				t.Fatal("the server still has connections of a crashed process")
			}
			<-time.After(time.Millisecond)
		}
		_ = client.Close()
	}
}

func (h *redisHarness) Held(t testing.TB, b core.Binding) drivertest.Held {
	ctx, k := context.Background(), newKeys(b, quick.withDefaults())
	var held drivertest.Held
	raw := h.raw(k.Leases)
	list := func(key string) (out [][]byte) {
		items, err := raw.LRange(ctx, key, 0, -1).Result()
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range items {
			out = append(out, []byte(item))
		}
		return out
	}
	for _, key := range k.Lists {
		held.Ready = append(held.Ready, list(key)...)
	}
	for _, entry := range raw.HVals(ctx, k.Groups.Jobs).Val() {
		held.Ready = append(held.Ready, []byte(keyspace.Entry(entry).Body()))
	}
	for _, member := range raw.ZRange(ctx, k.Delay, 0, -1).Val() {
		held.Delayed = append(held.Delayed, []byte(member))
	}
	for _, key := range raw.Keys(ctx, k.Processing+"*").Val() {
		for _, body := range list(key) {
			if keyspace.IsKeyedConsumer(key) {
				body = []byte(keyspace.Entry(body).Body())
			}
			held.InFlight = append(held.InFlight, body)
		}
	}
	dead := list(k.Dead)
	for i := range dead {
		held.Dead = append(held.Dead, deadletter.Read(dead[len(dead)-1-i]).Record)
	}
	return held
}

func (h *redisHarness) Limits() drivertest.Limits {
	return drivertest.Limits{Late: 500 * time.Millisecond, Recovery: 5 * time.Second, Patience: waitTimeout}
}

func (h *redisHarness) Cut(_ testing.TB, d core.Driver) {
	for _, proxy := range d.(*osProcess).proxies {
		proxy.Cut()
	}
}

func (h *redisHarness) Freeze(_ testing.TB, d core.Driver) {
	for _, proxy := range d.(*osProcess).proxies {
		proxy.Stall(testproxy.ToServer)
	}
}

func (h *redisHarness) Thaw(_ testing.TB, d core.Driver) {
	for _, proxy := range d.(*osProcess).proxies {
		proxy.Resume(testproxy.ToServer)
	}
}

func (h *redisHarness) Down(t testing.TB, d core.Driver) {
	for _, proxy := range d.(*osProcess).proxies {
		proxy.Refuse(true)
	}
	h.Cut(t, d)
}

func (h *redisHarness) Up(_ testing.TB, d core.Driver) {
	for _, proxy := range d.(*osProcess).proxies {
		proxy.Refuse(false)
	}
}

func (h *redisHarness) LoseReply(_ testing.TB, d core.Driver) {
	for _, proxy := range d.(*osProcess).proxies {
		proxy.LoseReplies("job:dead:{", 1, nil)
	}
}

// Expire expires and recovers the driver's leases, as another worker would.
func (h *redisHarness) Expire(t testing.TB, d core.Driver) {
	other, err := Open(h.url, quick)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close(context.Background())
	p := d.(*osProcess)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.sources {
		id := s.leases.Current().ID
		h.raw(s.queue.Keys.Leases).ZAdd(context.Background(), s.queue.Keys.Leases, z(1, id))
		rescuer := lease.NewManager(&broker.Queue{Pool: other.pool, Keys: s.queue.Keys}, nil, quick.Lease, quick.Block)
		if _, _, err := rescuer.Requeue(context.Background(), id, lease.Crashed, math.MaxInt64); err != nil {
			t.Fatal(err)
		}
	}
}

var (
	_ drivertest.Harness    = (*redisHarness)(nil)
	_ drivertest.Cutter     = (*redisHarness)(nil)
	_ drivertest.Outage     = (*redisHarness)(nil)
	_ drivertest.Expirer    = (*redisHarness)(nil)
	_ drivertest.ReplyLoser = (*redisHarness)(nil)
	_ drivertest.Outage     = (*restartHarness)(nil)
)
