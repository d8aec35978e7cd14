// Package broker connects to a standalone server, a Sentinel master or a Cluster. It
// routes commands by hash slot and explains errors. It resends only commands that a server
// rejected without running them, never one whose reply was lost.
package broker

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/goconsumer/consumer/internal/base/tlsdial"
)

// Longer timeouts would put the lease at risk before a dead server is detected.
const (
	DialTimeout    = 2 * time.Second
	CommandTimeout = 3 * time.Second
)

// Pool holds the connections to an endpoint. It is safe for concurrent use.
type Pool struct {
	Router
	Endpoint *Endpoint
	master   *nodePool // nil on a Cluster
	blocking sync.Map  // set of open *BlockingConn
	watches  watchSet
	recent   recentReplies
}

// Router finds the master of a hash slot.
type Router interface {
	// ForSlot returns the client for a slot. It does not block.
	ForSlot(slot int) *goredis.Client
	// ForAddr returns the client for an address from dial, or nil after a Sentinel failover.
	ForAddr(addr string) *goredis.Client
	Close() error
	// node names the master of a slot among those of a Cluster, and is "" elsewhere.
	node(slot int) (name string, known bool)
	// dial opens an unpooled connection to the master of a slot.
	dial(ctx context.Context, slot int) (conn net.Conn, addr string, err error)
	// redirected reports whether a reply says that another server is the master.
	redirected(cmds []goredis.Cmder) bool
}

// NewPool applies the driver's settings to e and returns a pool that connects on first
// use. size is per node. tlsConfig may be nil and applies only if e uses TLS.
func NewPool(e *Endpoint, size int, tlsConfig *tls.Config) *Pool {
	o := &e.Options
	o.MaxRetries = -1 // a retry after a lost reply could run a command twice
	o.DialerRetries = 1
	o.DialTimeout = DialTimeout
	o.ReadTimeout = CommandTimeout
	o.WriteTimeout = CommandTimeout
	o.PoolTimeout = CommandTimeout
	o.ContextTimeoutEnabled = true
	o.PoolSize = size
	o.PipelinePoolSize = -1
	o.DisableIdentity = true
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	if tlsConfig != nil && o.TLSConfig != nil {
		config := tlsConfig.Clone() // an empty ServerName defaults to the host of each address
		config.InsecureSkipVerify = config.InsecureSkipVerify || o.TLSConfig.InsecureSkipVerify
		o.TLSConfig = config
	}
	if o.Dialer == nil {
		o.Dialer = e.dial
	}
	p := &Pool{
		Endpoint: e,
		watches:  watchSet{open: map[*Watch]struct{}{}, conns: map[string]*trackingConn{}},
		recent:   recentReplies{replies: map[recentKey]*recentReply{}},
	}
	switch e.Mode {
	case Cluster:
		p.Router = newCluster(p)
	case Sentinel:
		p.Router = newSentinel(p)
	default:
		p.Router = p.newStandalone()
	}
	return p
}

// Close closes the watches and the pooled connections.
func (p *Pool) Close() error {
	p.watches.closeAll()
	return p.Router.Close()
}

// NewClient returns an independent go-redis client with the pool's settings.
func (p *Pool) NewClient() goredis.UniversalClient {
	if p.Endpoint.Mode == Cluster {
		options := p.Endpoint.universal().Cluster()
		// Routing policies need COMMAND. If an ACL denies it, go-redis asks again at every call.
		options.DisableRoutingPolicies = true
		client := goredis.NewClusterClient(options)
		client.OnNewNode(func(node *goredis.Client) { node.AddHook(p.Endpoint.askSeedsToo(node.Options().Addr)) })
		return client
	}
	client := p.Endpoint.newMasterClient(p.Endpoint.Options.PoolSize)
	client.AddHook(hook(retryReadOnly))
	return client
}

// SharedClient returns a client for a store, which calls release in place of the client's Close. It uses the driver's
// connections, except on a Cluster, where it needs go-redis's routing.
func (p *Pool) SharedClient() (client goredis.UniversalClient, release func() error) {
	size := p.Endpoint.Options.PoolSize
	if p.master != nil {
		return p.master.newUser(size), func() error { return nil }
	}
	cluster := p.NewClient().(*goredis.ClusterClient)
	cluster.OnNewNode(func(node *goredis.Client) { node.AddHook(newNodePool(node, p.Endpoint).limit(size)) })
	return cluster, cluster.Close
}

// rerouteBlocking disconnects the blocking connections to former masters, where no job
// will arrive, and invalidates the watches there.
// master returns the address for a slot, or "" if it is unknown.
func (p *Pool) rerouteBlocking(master func(slot int) string) {
	for key := range p.blocking.Range {
		b := key.(*BlockingConn)
		if addr := master(b.slot); addr != "" {
			b.setMaster(addr)
		}
	}
	p.watches.invalidate(func(w *Watch) bool { return w.conn.node != master(w.slot) })
}

// newMasterClient returns a standalone or Sentinel client without hooks.
func (e *Endpoint) newMasterClient(size int) *goredis.Client {
	if e.Mode == Sentinel {
		return e.newFailoverClient(size)
	}
	o := e.Options
	o.PoolSize = size
	return goredis.NewClient(&o)
}

// newStandalone opens the pool that the driver shares with the stores.
func (p *Pool) newStandalone() standalone {
	size := p.Endpoint.Options.PoolSize
	client := p.Endpoint.newMasterClient(poolUsers * size)
	p.master = newNodePool(client, p.Endpoint)
	p.master.addHooks(client, size)
	return standalone{client}
}

// universal returns the endpoint's settings in the form that go-redis converts to
// Sentinel and Cluster options.
func (e *Endpoint) universal() *goredis.UniversalOptions {
	o := &e.Options
	return &goredis.UniversalOptions{
		Addrs: e.Hosts, MasterName: e.Master, SentinelUsername: e.SentinelUsername, SentinelPassword: e.SentinelPassword,
		Username: o.Username, Password: o.Password, DB: o.DB, ClientName: o.ClientName, Protocol: o.Protocol,
		CredentialsProvider: o.CredentialsProvider, CredentialsProviderContext: o.CredentialsProviderContext,
		StreamingCredentialsProvider: o.StreamingCredentialsProvider, OnConnect: o.OnConnect,
		Dialer: o.Dialer, TLSConfig: o.TLSConfig, DialTimeout: o.DialTimeout, DialerRetries: o.DialerRetries,
		MaxRetries: o.MaxRetries, ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout,
		ContextTimeoutEnabled: o.ContextTimeoutEnabled, PipelinePoolSize: o.PipelinePoolSize,
		PoolSize: o.PoolSize, PoolTimeout: o.PoolTimeout, MinIdleConns: o.MinIdleConns, MaxIdleConns: o.MaxIdleConns,
		ConnMaxIdleTime: o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime,
		DisableIdentity: o.DisableIdentity, MaintNotificationsConfig: o.MaintNotificationsConfig,
	}
}

func (e *Endpoint) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := e.connect(ctx, network, address)
	if err == nil {
		e.replaceable.Add(conn)
	}
	return conn, err
}

func (e *Endpoint) connect(ctx context.Context, network, address string) (net.Conn, error) {
	plain := &net.Dialer{Timeout: e.Options.DialTimeout, Control: e.sockets.Add}
	settings := e.Options.TLSConfig
	if settings == nil {
		return plain.DialContext(ctx, network, address)
	}
	if e.credentials != nil {
		settings = e.credentials.TLS(ctx, settings)
	}
	return tlsdial.Dial(ctx, plain, settings, network, address)
}

// standalone routes every slot to one client.
type standalone struct{ client *goredis.Client }

func (s standalone) ForSlot(int) *goredis.Client    { return s.client }
func (s standalone) ForAddr(string) *goredis.Client { return s.client }
func (s standalone) node(int) (string, bool)        { return "", true }
func (s standalone) Close() error                   { return s.client.Close() }

func (s standalone) redirected(cmds []goredis.Cmder) bool { return indexError(cmds, "READONLY ") >= 0 }

func (s standalone) dial(ctx context.Context, _ int) (net.Conn, string, error) {
	o := s.client.Options()
	conn, err := o.Dialer(ctx, o.Network, o.Addr)
	return conn, o.Addr, err
}
