package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// Queue is an immutable handle for sending commands to the server that has a queue's keys.
type Queue struct {
	*Pool
	Binding      core.Binding
	Keys         *keyspace.Keys
	WaitReplicas int // replicas that must acknowledge Write and Eval
	// HasRecords means that a library keeps a record of each job under Prefix.
	HasRecords bool
	Prefix     string
}

// Client returns the client of the queue's current master.
func (q *Queue) Client() goredis.Cmdable { return q.ForSlot(q.Keys.Slot) }

// Do sends a command for which Client has no method.
func (q *Queue) Do(ctx context.Context, args ...any) *goredis.Cmd {
	return q.ForSlot(q.Keys.Slot).Do(ctx, args...)
}

// Masters is Pool.Masters for the queue's server.
func (q *Queue) Masters() (masters []goredis.Cmdable) {
	for _, master := range q.Pool.Masters() {
		masters = append(masters, master)
	}
	return masters
}

// IsOnCluster reports whether the queue's server is a Cluster.
func (q *Queue) IsOnCluster() bool { return q.Endpoint.Mode == Cluster }

// Address names the queue's server in messages.
func (q *Queue) Address() string { return q.Endpoint.String() }

// Denial returns a *core.SetupError for an error that has the rules to grant. It does not wrap the server's reply,
// to which AsSetup would add further advice.
func (q *Queue) Denial(op string, denial error) error {
	sentence := fmt.Sprintf("%s on redis at %s: %s", op, q.Address(), denial)
	return &core.SetupError{Sentence: sentence, Err: secret.Denied(errors.New(sentence))}
}

// Colocated reports whether one script can access both queues: they share a database
// and, on a Cluster, a hash slot.
func (q *Queue) Colocated(other *Queue) bool {
	a, b := q.Endpoint, other.Endpoint
	return a.Mode == b.Mode && a.Master == b.Master && slices.Equal(a.Hosts, b.Hosts) &&
		a.Options.DB == b.Options.DB && (a.Mode != Cluster || q.Keys.Slot == other.Keys.Slot)
}

// Info returns the fields of INFO, or none if the server does not allow the command.
func (q *Queue) Info(ctx context.Context, sections ...string) (map[string]string, error) {
	text, err := q.Client().Info(ctx, sections...).Result()
	if isDown(err) {
		return nil, err
	}
	info := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			info[name] = value
		}
	}
	return info, nil
}

// CountUnread returns the lengths of the unread priority lists that hold jobs.
func (q *Queue) CountUnread(ctx context.Context) (map[string]int64, error) {
	pipe, lengths := q.Client().Pipeline(), map[string]*goredis.IntCmd{}
	for _, list := range q.Keys.Unread() {
		lengths[list] = pipe.LLen(ctx, list)
	}
	// A key of another type has no jobs.
	if _, err := pipe.Exec(ctx); isDown(err) || secret.IsDenied(err) {
		return nil, q.WrapSetup("count the jobs of "+q.Binding.Queue, err)
	}
	counts := map[string]int64{}
	for list, length := range lengths {
		if length.Val() > 0 {
			counts[list] = length.Val()
		}
	}
	return counts, nil
}
