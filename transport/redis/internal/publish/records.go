package publish

import (
	"context"
	"errors"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// storeFunc writes the messages at some indexes. It calls addRecords after it has queued its own command.
type storeFunc func(chunk []int, addRecords func(goredis.Pipeliner)) error

func (p *Publisher) storeWithRecords(ctx context.Context, msgs []core.Message, chunk []int, store storeFunc) error {
	records := recordstore.CarriedBy(msgs)
	if records == nil {
		return store(chunk, func(goredis.Pipeliner) {})
	}
	carried := slicex.Map(chunk, func(at int) core.Message { return msgs[at] })
	var sent func(published bool)
	err := store(chunk, func(pipe goredis.Pipeliner) { sent = redisstore.Carry(ctx, p.Queue.Client(), pipe, records, carried) })
	_, isOnMaster := errors.AsType[*broker.ReplicationError](err)
	sent(err == nil || isOnMaster)
	return err
}
