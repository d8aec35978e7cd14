package broker

import (
	"context"
	"maps"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// recentRetention is how long a reply is kept at least.
const recentRetention = 10 * time.Second

// recentReplies holds the replies that do not depend on a queue, so that the sources of a pool
// need not all ask.
type recentReplies struct {
	mu      sync.Mutex
	replies map[recentKey]*recentReply
}

type recentKey struct {
	client  goredis.Cmdable
	request string
}

type recentReply struct {
	askedAt time.Time
	done    chan struct{} // closed once value and err are set
	value   any
	err     error
}

// Share returns the result of ask, or that of a successful call for the same request and client that
// began within maxAge. Callers must not change the result.
func Share[T any](ctx context.Context, q *Queue, client goredis.Cmdable, request string, maxAge time.Duration, ask func() (T, error)) (T, error) {
	reply, isNew := q.recent.find(recentKey{client: client, request: request}, maxAge)
	if isNew {
		defer close(reply.done)
		value, err := ask()
		reply.value = value
		reply.err = err
		return value, err
	}
	select {
	case <-reply.done:
		if reply.err == nil {
			return reply.value.(T), nil
		}
	case <-ctx.Done():
	}
	return ask()
}

func (r *recentReplies) find(key recentKey, maxAge time.Duration) (reply *recentReply, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reply = r.replies[key]
	if reply != nil && time.Since(reply.askedAt) < maxAge {
		return reply, false
	}
	now := time.Now()
	maps.DeleteFunc(r.replies, func(_ recentKey, old *recentReply) bool { return now.Sub(old.askedAt) > recentRetention })
	reply = &recentReply{askedAt: now, done: make(chan struct{})}
	r.replies[key] = reply
	return reply, true
}
