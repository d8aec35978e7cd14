package redisstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/redis/go-redis/v9"
)

// keyProbe is never created. Commands on it test the server.
const keyProbe = "probe"

func (s *store) Addresses() []string { return AddressesOf(s.client) }

func (s *store) Location() string {
	addresses := s.Addresses()
	if addresses == nil {
		return ""
	}
	database := 0
	if single, ok := s.client.(*redis.Client); ok {
		database = single.Options().DB
	}
	return fmt.Sprint(addresses, database, s.prefix)
}

// AddressesOf returns the servers that a client connects to.
func AddressesOf(client any) []string {
	switch c := client.(type) {
	case *redis.Client:
		return []string{strings.Replace(c.Options().Addr, "localhost:", "127.0.0.1:", 1)}
	case *redis.ClusterClient:
		return c.Options().Addrs
	}
	return nil
}

func (s *store) Headroom(ctx context.Context) (bytes int64, full bool, err error) {
	bytes, full, err = s.gauge.Headroom(ctx, s.client, s.prefix+keyProbe)
	if bytes == math.MaxInt64 { // a limit may be set later
		bytes = 64 << 20
	}
	return bytes, full, err
}

// readTogether runs reads in a transaction. A server that refuses it, as a full one does, gets a pipeline.
func (s *store) readTogether(ctx context.Context, reads func(redis.Pipeliner)) error {
	queue := func(pipe redis.Pipeliner) error {
		reads(pipe)
		return nil
	}
	_, err := s.client.TxPipelined(ctx, queue)
	if _, refused := errors.AsType[redis.Error](err); refused {
		_, err = s.client.Pipelined(ctx, queue)
	}
	return err
}

func (s *store) Check(ctx context.Context) error {
	if err := checkScript.Run(ctx, s.client, []string{s.prefix + keyProbe}).Err(); err != nil {
		return err
	}
	_, err := s.Load(ctx, []string{""})
	return err
}
