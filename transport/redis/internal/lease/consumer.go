package lease

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// Consumer is one registration at the server: an id, a lease and a processing list. It
// counts the bodies that it has delivered, to detect claims whose reply was lost.
type Consumer struct {
	ID                   string
	Processing, Sequence string // the names of its own keys

	keys     *keyspace.Keys
	alive    context.Context // ends when the lease is lost or released
	markLost context.CancelFunc
	term     leasetime.Term
	stopsAll bool // see core.Binding.StopOnOutage

	// reconciling keeps Track from adding a body between the two reads of Untracked.
	reconciling sync.Mutex

	mu          sync.Mutex
	tracked     map[string]int              // deliveries per body
	progress    map[*Delivery]func() []byte // see KeepProgress
	claims      int64
	abandonedAt time.Time // see AbandonMove
}

// Delivery is a job in a consumer's processing list. After Receive, only the settler uses it.
type Delivery struct {
	core.Delivery
	Owner  *Consumer
	Stored any // the list element: a string, and in a keyed queue an entry, boxed once for use as a command argument
	// Claimed is the value that Stored had before any Isolate.
	Claimed any
	Order   int64 // ascending in claim order
	List    int   // 1-based number of the ready list it came from, or 0 if unknown
	Removed bool  // it has left the processing list
	// Result is valid once Removed is set. It is nil if the job was settled, and otherwise core.ErrStale.
	Result error
}

func newConsumer(b core.Binding, k *keyspace.Keys) *Consumer {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	var random [4]byte
	_, _ = rand.Read(random[:]) // never fails
	id := fmt.Sprintf("%s-%d@%s-%d-%x%s", b.Process, b.Replica, sanitizeHost(host), os.Getpid(), random, k.IDSuffix)
	if k.Keyed {
		id += keyspace.KeyedSuffix
	}
	c := &Consumer{ID: id, Processing: k.Processing + id, Sequence: k.Sequence + id, keys: k, stopsAll: b.StopOnOutage, tracked: map[string]int{}}
	c.alive, c.markLost = context.WithCancel(context.Background())
	return c
}

func sanitizeHost(name string) string {
	out := []byte(name)
	for i, c := range out {
		isLower := c >= 'a' && c <= 'z'
		isUpper := c >= 'A' && c <= 'Z'
		isDigit := c >= '0' && c <= '9'
		if !(isLower || isUpper || isDigit || c == '.' || c == '-') {
			out[i] = '_'
		}
	}
	return string(out)
}

// Lost is closed when the consumer stops owning its jobs.
func (c *Consumer) Lost() <-chan struct{} { return c.alive.Done() }

// IsLost reports whether Lost is closed.
func (c *Consumer) IsLost() bool { return c.alive.Err() != nil }

// Deliver tracks a body that has entered the processing list and returns its delivery. In a keyed
// queue, body is an entry, which tells its list.
func (c *Consumer) Deliver(body any, crashes, list int) *core.Delivery {
	text := body.(string)
	var lapsed <-chan struct{}
	if c.stopsAll {
		lapsed = c.term.Lapsed()
	}
	if c.keys.Keyed {
		entry := keyspace.Entry(text)
		text = entry.Body()
		list = c.keys.ListOf(entry)
		if entry.IsOrdered() {
			lapsed = c.term.Lapsed()
		}
	}
	c.mu.Lock()
	c.claims++
	c.tracked[body.(string)]++
	d := &Delivery{Owner: c, Stored: body, Claimed: body, Order: c.claims, List: list}
	c.mu.Unlock()
	d.Body = []byte(text) // a copy, because a handler may modify its payload
	d.Found = core.Count{N: crashes}
	d.Lost = c.Lost()
	d.Lapsed = lapsed
	d.Native = d
	d.Foreign = c.keys.IsForeign(list)
	return &d.Delivery
}

// Track counts a body that is about to enter the processing list.
func (c *Consumer) Track(body any) {
	c.reconciling.Lock()
	defer c.reconciling.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tracked[body.(string)]++
}

// Untrack forgets a body that has left the processing list.
func (c *Consumer) Untrack(body any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := body.(string)
	c.tracked[key]--
	if c.tracked[key] <= 0 {
		delete(c.tracked, key)
	}
}

// HasUntracked reports whether the processing list is longer than expected, without reading
// the bodies. Settlements in flight can hide an untracked job until a later call.
func (c *Consumer) HasUntracked(ctx context.Context, client goredis.Cmdable) (bool, error) {
	// The deliveries are counted before the list is read, for the reason given in Untracked.
	tracked := 0
	c.mu.Lock()
	for _, n := range c.tracked {
		tracked += n
	}
	c.mu.Unlock()
	length, err := client.LLen(ctx, c.Processing).Result()
	return length > int64(tracked), err
}

// Untracked returns the bodies in the processing list that have no delivery, oldest first.
func (c *Consumer) Untracked(ctx context.Context, client goredis.Cmdable) (bodies []any, err error) {
	c.reconciling.Lock()
	defer c.reconciling.Unlock()
	// The deliveries are copied before the list is read. In the other order, a job could run twice:
	//
	//  1. LRANGE returns the job.
	//  2. The settler removes it from the list and untracks it.
	//  3. The copy lacks the job, so it is delivered again.
	//
	// In this order, a job that is settled in between is only in the copy, where it is ignored.
	c.mu.Lock()
	tracked := maps.Clone(c.tracked)
	c.mu.Unlock()
	list, err := client.LRange(ctx, c.Processing, 0, -1).Result()
	for _, body := range slices.Backward(list) {
		tracked[body]--
		if tracked[body] < 0 {
			bodies = append(bodies, body)
		}
	}
	return bodies, err
}

// AbandonMove records that a BLMOVE or LMOVE got no reply. The server may still run it.
func (c *Consumer) AbandonMove() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandonedAt = time.Now()
}

func (c *Consumer) abandonedMoveWithin(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.abandonedAt.IsZero() && time.Since(c.abandonedAt) < d
}
