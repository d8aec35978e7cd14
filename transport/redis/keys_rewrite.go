package redis

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// RewriteFirst replaces the body of the job that has returned to the front of an ordering key. It reports false if the
// job with this id does not wait there. Editing a job calls it.
func (d *Driver) RewriteFirst(ctx context.Context, b core.Binding, key, jobID string, rewrite func([]byte) ([]byte, error)) (bool, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return false, err
	}
	swap := func(old, next string) (string, error) {
		entry, err := script.RewriteFirst.Run(ctx, q.Client(), q.Keys.Groups.After(), keyspace.OrderedGroup(key), jobID, old, next).Text()
		return entry, q.WrapSetup("edit a job of "+b.Queue, err)
	}
	old, err := swap("", "")
	if old == "" {
		return false, err
	}
	body, err := rewrite([]byte(keyspace.Entry(old).Body()))
	if err != nil {
		return false, err
	}
	next := keyspace.Entry(old).WithBody(body)
	stored, err := swap(old, next)
	return stored == next, err
}
