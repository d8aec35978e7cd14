// Package lend lets the stores of a host use the connections of a Redis driver, without an exported method.
package lend

import goredis "github.com/redis/go-redis/v9"

// Driver is a driver whose Redis can keep the data of features.
type Driver interface {
	NewClient() goredis.UniversalClient
}

// Pool has connections to lend.
type Pool interface {
	// Lend returns a client, whose user calls release in place of its Close.
	Lend() (client goredis.UniversalClient, release func() error)
}

// Lender is embedded by a driver.
type Lender struct{ pool Pool }

// From returns a Lender of a pool.
func From(pool Pool) Lender { return Lender{pool} }

func (l Lender) lentPool() Pool { return l.pool }

// Client is Pool.Lend for a driver. One that embeds no Lender opens a new client.
func Client(driver Driver) (client goredis.UniversalClient, release func() error) {
	lender, lends := driver.(interface{ lentPool() Pool })
	if lends {
		return lender.lentPool().Lend()
	}
	client = driver.NewClient()
	return client, client.Close
}
