package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxSchemas = 4096
	// maxCachedBytes limits the text of all cached schemas.
	maxCachedBytes = 64 << 20
	// maxFetches limits the fetches that are running or are remembered for their error.
	maxFetches = 256

	// fetchTimeout limits the fetch of a schema with all its references.
	fetchTimeout = time.Minute

	// How long after the start of a fetch its callers give up. The fetch goes on without them.
	patience         = 3 * time.Second
	patienceWhenDown = 100 * time.Millisecond

	// These say how long an error is remembered. outageLifetime is below the engine's retry interval, so
	// that each of its tries reaches the registry.
	outageLifetime  = 500 * time.Millisecond
	failureLifetime = 3 * time.Second
)

// cache holds compiled schemas. They never expire, because the schema of an id does not change.
type cache struct {
	client    *client
	useLatest bool
	schemas   atomic.Pointer[map[schemaID]*schema] // replaced, never modified; writers hold mu

	mu      sync.Mutex
	fetches map[schemaID]*fetch
	// down is set if the latest request met an outage.
	down *outage
}

// fetch is one attempt to get a schema, which all callers share.
type fetch struct {
	started time.Time
	done    chan struct{} // closed by run, after it has set the other fields under cache.mu
	schema  *schema
	err     error
	// expires is the time at which err is forgotten. It is zero while the fetch runs.
	expires time.Time
}

func newCache(client *client) *cache {
	c := &cache{client: client, fetches: map[schemaID]*fetch{}}
	c.schemas.Store(&map[schemaID]*schema{})
	return c
}

// cached returns nil for a schema that load would have to fetch.
func (c *cache) cached(id schemaID) *schema { return (*c.schemas.Load())[id] }

// convert converts a body or key with the schema that it names.
func (c *cache) convert(ctx context.Context, f frame) (value, error) {
	s, err := c.load(ctx, f.id)
	if err != nil {
		return value{}, err
	}
	return s.convert(f)
}

func (c *cache) load(ctx context.Context, id schemaID) (*schema, error) {
	s := c.cached(id)
	if s != nil {
		return s, nil
	}
	f, down := c.join(id)
	if f == nil {
		return nil, down
	}
	wait := patience
	if down != nil {
		wait = patienceWhenDown
	}
	timer := time.NewTimer(time.Until(f.started.Add(wait)))
	defer timer.Stop()
	select {
	case <-f.done:
	case <-timer.C:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", c.client.silent(), ctx.Err())
	}
	return c.result(f)
}

// join returns the fetch of an id, which it starts if necessary, and the current outage. The fetch is nil
// if too many are running.
func (c *cache) join(id schemaID) (*fetch, *outage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	f := c.fetches[id]
	if f != nil && (f.expires.IsZero() || now.Before(f.expires)) {
		return f, c.down
	}
	f = &fetch{started: now, done: make(chan struct{}), schema: c.cached(id)}
	if f.schema != nil { // it arrived since the caller looked
		close(f.done)
		return f, nil
	}
	if len(c.fetches) >= maxFetches {
		maps.DeleteFunc(c.fetches, func(_ schemaID, f *fetch) bool { return f.err != nil })
	}
	if len(c.fetches) >= maxFetches {
		return nil, c.client.silent()
	}
	c.fetches[id] = f
	go c.run(id, f)
	return f, c.down
}

// result returns the outcome of a fetch. One that still runs counts as an outage.
func (c *cache) result(f *fetch) (*schema, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.schema != nil || f.err != nil {
		return f.schema, f.err
	}
	if c.down == nil {
		c.down = c.client.silent()
	}
	return nil, c.down
}

// run does not use a caller's context, because other callers may wait for the same schema.
func (c *cache) run(id schemaID, f *fetch) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	var s *schema
	source, err := c.client.fetchSource(ctx, id)
	if err == nil {
		s, err = compile(context.WithoutCancel(ctx), id, source)
	}
	if err == nil && c.useLatest && !id.isKey {
		err = c.client.withLatest(ctx, id, source, s)
	}
	if err != nil {
		s = nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(f.done)
	f.schema = s
	f.err = err
	c.down, _ = errors.AsType[*outage](err)
	switch {
	case c.down != nil:
		f.expires = time.Now().Add(max(outageLifetime, c.down.retryAfter))
	case err != nil:
		f.expires = time.Now().Add(failureLifetime)
	default:
		c.add(id, s)
		delete(c.fetches, id)
	}
}

// add stores a schema. If the cache is full, it drops random others: hits record nothing, so that they
// need no lock.
func (c *cache) add(id schemaID, s *schema) {
	next := map[schemaID]*schema{id: s}
	size := s.size
	for otherID, other := range *c.schemas.Load() {
		if len(next) < maxSchemas && size+other.size <= maxCachedBytes {
			next[otherID] = other
			size += other.size
		}
	}
	c.schemas.Store(&next)
}
