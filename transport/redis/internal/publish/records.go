package publish

import (
	"context"
	"errors"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/copublish"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// jobRecords are the tracking records that travel with a publish; see package copublish.
type jobRecords interface {
	AddTo(ctx context.Context, client goredis.Cmdable, pipe goredis.Pipeliner, msgs []core.Message) (sent func(published bool))
}

// storeFunc writes the messages at some indexes. It calls addRecords after it has queued its own command.
type storeFunc func(chunk []int, addRecords func(goredis.Pipeliner)) error

func (p *Publisher) storeWithRecords(ctx context.Context, msgs []core.Message, chunk []int, store storeFunc) error {
	records, tracked := copublish.From[jobRecords](ctx)
	if !tracked {
		return store(chunk, func(goredis.Pipeliner) {})
	}
	carried := make([]core.Message, len(chunk))
	for i, at := range chunk {
		carried[i] = msgs[at]
	}
	var sent func(published bool)
	err := store(chunk, func(pipe goredis.Pipeliner) { sent = records.AddTo(ctx, p.Queue.Client(), pipe, carried) })
	_, isOnMaster := errors.AsType[*broker.ReplicationError](err)
	sent(err == nil || isOnMaster)
	return err
}
