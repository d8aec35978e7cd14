package redis

import (
	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
)

// failoverAddr is the address that go-redis reports for a Sentinel client.
const failoverAddr = "FailoverClient"

// NewFromClient returns a driver for the server or Cluster of an existing client.
//
// The driver copies the client's addresses, credentials, database, TLS settings, dialer
// and OnConnect, and opens its own connections. It cannot use the client's pool, because
// go-redis resends a command whose reply was lost. The client is not changed or closed.
//
// A Sentinel client does not expose its settings; use [NewFromOptions] for it.
func NewFromClient(client goredis.UniversalClient, options Options) (*Driver, error) {
	switch c := client.(type) {
	case *goredis.Client:
		if o := c.Options(); o.Addr != failoverAddr {
			return newDriver(&endpoint{hosts: []string{o.Addr}, options: connectionSettings(o)}, options)
		}
	case *goredis.ClusterClient:
		if o := c.Options(); o.ClusterSlots == nil {
			return NewFromOptions(&goredis.UniversalOptions{
				IsClusterMode: true, Addrs: o.Addrs, ClientName: o.ClientName, Protocol: o.Protocol,
				Dialer: o.Dialer, OnConnect: o.OnConnect, TLSConfig: o.TLSConfig,
				Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
				CredentialsProviderContext:   o.CredentialsProviderContext,
				StreamingCredentialsProvider: o.StreamingCredentialsProvider,
				ConnMaxIdleTime:              o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime,
			}, options)
		}
	}
	return nil, core.Setupf("redis.NewFromClient takes a standalone or Cluster client; for Sentinel, pass its settings to redis.NewFromOptions")
}

// NewFromOptions returns a driver for the server, Sentinel master or Cluster that
// goredis.NewUniversalClient would connect to. It uses the same settings as
// [NewFromClient]; retries, timeouts, pool sizes and replica routing are the driver's own.
func NewFromOptions(client *goredis.UniversalOptions, options Options) (*Driver, error) {
	if client == nil || len(client.Addrs) == 0 {
		return nil, core.Setupf("redis.NewFromOptions needs at least one address in Addrs")
	}
	e := &endpoint{hosts: client.Addrs, options: connectionSettings(client.Simple())}
	switch {
	case client.MasterName != "":
		e.topology, e.master = sentinel, client.MasterName
		e.sentinelUsername, e.sentinelPassword = client.SentinelUsername, client.SentinelPassword
	case client.IsClusterMode || len(client.Addrs) > 1:
		e.topology, e.options.DB = clustered, 0
	}
	return newDriver(e, options)
}

// connectionSettings copies the options that say where to connect and as whom.
func connectionSettings(o *goredis.Options) goredis.Options {
	return goredis.Options{
		Network: o.Network, Addr: o.Addr, DB: o.DB, ClientName: o.ClientName, Protocol: o.Protocol,
		Dialer: o.Dialer, OnConnect: o.OnConnect, TLSConfig: o.TLSConfig,
		Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
		CredentialsProviderContext:   o.CredentialsProviderContext,
		StreamingCredentialsProvider: o.StreamingCredentialsProvider,
		ConnMaxIdleTime:              o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime,
	}
}

// NewClient returns a new go-redis client for the driver's server, Sentinel master or
// Cluster, for keeping other data next to the queues. The caller closes it.
//
// Commands time out after three seconds and are not retried, except that go-redis's
// Cluster client resends a command after a connection error.
func (d *Driver) NewClient() goredis.UniversalClient {
	o := d.template
	var client *goredis.Client
	switch d.endpoint.topology {
	case clustered:
		return goredis.NewClusterClient(d.endpoint.universal().Cluster())
	case sentinel:
		client = goredis.NewFailoverClient(d.endpoint.universal().Failover())
	default:
		client = goredis.NewClient(&o)
	}
	addHooks(client, readOnly{})
	return client
}

// universal returns the endpoint's settings in the form that go-redis converts to
// Sentinel and Cluster options.
func (e *endpoint) universal() *goredis.UniversalOptions {
	o := &e.options
	return &goredis.UniversalOptions{
		Addrs: e.hosts, MasterName: e.master, SentinelUsername: e.sentinelUsername, SentinelPassword: e.sentinelPassword,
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
