package registry

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
)

// keyDecoder converts the keys that have a schema.
//
// Many topics have plain keys, and a binary one can start with a zero byte, like a schema id. Such a
// lookalike must not fail, wait for the registry or flood it. A real key must wait, or its job would
// lack meta.key. One key does not show which kind it is, so keyDecoder learns from the earlier keys of
// the same route and length.
type keyDecoder struct {
	schemas *cache
	// groups maps a groupID to its *keyGroup.
	groups sync.Map
	count  atomic.Int64
}

const (
	maxKeyGroups  = 16384
	maxGroupBytes = 64 // longer keys share a group

	// A group gets maxMisses failed lookups in each missWindow.
	maxMisses  = 5
	missWindow = 10 * time.Second

	// rejectionLifetime is how long a schema that did not fit one integer key is not tried for others.
	rejectionLifetime = time.Minute
)

type groupID struct {
	route string
	size  int
}

// decode returns the JSON of a message's key, or nil if the key stays as it is. k may be nil.
func (k *keyDecoder) decode(ctx context.Context, m *core.Origin) ([]byte, error) {
	if k == nil || m.Key == "" {
		return nil, nil
	}
	_, hasHeader := m.Headers.Find(keyHeader)
	if !hasHeader && (m.Key[0] != 0 || len(m.Key) < idPrefixSize) {
		return nil, nil
	}
	f, err := readFrame(m, []byte(m.Key), keyHeader)
	if err != nil {
		return nil, err
	}
	if !hasHeader {
		return k.guess(ctx, m, f)
	}
	key, err := k.schemas.convert(ctx, f)
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	return key.json, nil
}

// guess is decode for a key that may be a lookalike. Its only error is an outage.
func (k *keyDecoder) guess(ctx context.Context, m *core.Origin, f frame) ([]byte, error) {
	group := k.groupOf(m)
	if f.id.number == 0 { // a small integer; schema ids start at 1
		group.hasLookalikes.Store(true)
		return nil, nil
	}
	s := k.schemas.cached(f.id)
	if s == nil {
		if !group.mayLookUp() {
			return nil, nil
		}
		var err error
		s, err = k.schemas.load(ctx, f.id)
		if isOutage(err) && (ctx.Err() != nil || group.mustWait(m)) {
			return nil, fmt.Errorf("key: %w", err)
		}
		if err != nil {
			group.miss(!isOutage(err))
			return nil, nil
		}
	}
	key, err := s.convert(f)
	if err != nil {
		group.reject(s, len(m.Key))
	}
	if err != nil || group.isRejected(s) {
		return nil, nil
	}
	if !group.hasRealKeys.Load() { // a store on every hit would contend
		group.hasRealKeys.Store(true)
	}
	return key.json, nil
}

func (k *keyDecoder) groupOf(m *core.Origin) *keyGroup {
	id := groupID{route: m.Route, size: min(len(m.Key), maxGroupBytes)}
	if group, ok := k.groups.Load(id); ok {
		return group.(*keyGroup)
	}
	if k.count.Add(1)%maxKeyGroups == 0 {
		k.groups.Clear()
	}
	group, _ := k.groups.LoadOrStore(id, new(keyGroup))
	return group.(*keyGroup)
}

// keyGroup is what is known about the keys of one route and length.
type keyGroup struct {
	hasRealKeys   atomic.Bool
	hasLookalikes atomic.Bool

	mu        sync.Mutex // a real key with a cached schema takes it only if hasLookalikes is set
	misses    int
	windowEnd time.Time
	// rejectedUntil is keyed by schema id.
	rejectedUntil map[string]time.Time
}

// isIntegerSize reports whether a key has the size of a 64-bit integer or of a binary UUID.
func isIntegerSize(size int) bool { return size == 8 || size == 16 }

// mustWait reports whether a key is probably real. A tombstone is worthless without its key.
func (g *keyGroup) mustWait(m *core.Origin) bool {
	return !g.hasLookalikes.Load() && (g.hasRealKeys.Load() || m.Body == nil || !isIntegerSize(len(m.Key)))
}

func (g *keyGroup) mayLookUp() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.misses < maxMisses || time.Now().After(g.windowEnd)
}

// miss counts a failed lookup. isCertain means that the registry answered.
func (g *keyGroup) miss(isCertain bool) {
	if isCertain {
		g.hasLookalikes.Store(true)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if now.After(g.windowEnd) {
		g.misses = 0
		g.windowEnd = now.Add(missWindow)
	}
	g.misses++
}

// reject records a key that does not fit its schema. Integers that are close to each other all name the
// same schema, and some of them would fit it by chance.
func (g *keyGroup) reject(s *schema, size int) {
	if !isIntegerSize(size) {
		return
	}
	g.hasLookalikes.Store(true)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.rejectedUntil == nil || len(g.rejectedUntil) >= maxSchemas {
		g.rejectedUntil = map[string]time.Time{}
	}
	g.rejectedUntil[s.idJSON] = time.Now().Add(rejectionLifetime)
}

func (g *keyGroup) isRejected(s *schema) bool {
	if !g.hasLookalikes.Load() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Now().Before(g.rejectedUntil[s.idJSON])
}
