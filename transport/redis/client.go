package redis

import (
	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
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
			return newDriver(&broker.Endpoint{Hosts: []string{o.Addr}, Options: connectionSettings(o)}, options)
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
	e := &broker.Endpoint{Hosts: client.Addrs, Options: connectionSettings(client.Simple())}
	switch {
	case client.MasterName != "":
		e.Mode = broker.Sentinel
		e.Master = client.MasterName
		e.SentinelUsername = client.SentinelUsername
		e.SentinelPassword = client.SentinelPassword
	case client.IsClusterMode || len(client.Addrs) > 1:
		e.Mode = broker.Cluster
		e.Options.DB = 0
	}
	return newDriver(e, options)
}

// connectionSettings copies the options for addresses, credentials and dialing.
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
func (d *Driver) NewClient() goredis.UniversalClient { return d.pool.NewClient() }
