package claim

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/push"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// listWatcher uses CLIENT TRACKING to detect jobs in the priority lists while BLMOVE blocks
// on the normal list. The blocking connection reads the lists with EXISTS, and the server
// pushes an invalidation when one changes. That costs one command per BLMOVE, and nothing
// while the source is busy. Every idle source gets the push, and lease.WakeOrder says when it claims.
//
// One BLMOVE per list could claim five jobs for one slot, or would need four interrupts
// per job. A wake-up list could wake a busy source instead of an idle one, and other
// producers would not write to it.
type listWatcher struct {
	lists    []string      // may be empty
	changed  chan struct{} // capacity 1
	pushes   bool          // the client receives push messages, which need RESP3
	tracking atomic.Bool   // the server accepted CLIENT TRACKING
}

func newListWatcher(lists []string) *listWatcher {
	return &listWatcher{lists: lists, changed: make(chan struct{}, 1)}
}

// timeout returns that of the next BLMOVE.
func (w *listWatcher) timeout(config Config) time.Duration {
	if w.mustPoll() {
		return min(config.Block, config.Poll)
	}
	return config.Block
}

func (w *listWatcher) attach(client *goredis.Client) {
	w.pushes = client.RegisterPushNotificationHandler("invalidate", w, false) == nil && client.Options().Protocol != 2
}

func (w *listWatcher) enableTracking(ctx context.Context, conn *goredis.Conn) error {
	if len(w.lists) == 0 {
		return nil
	}
	err := conn.Process(ctx, goredis.NewStatusCmd(ctx, "CLIENT", "TRACKING", "ON"))
	w.tracking.Store(err == nil)
	if broker.IsReply(err) {
		return nil
	}
	return err
}

func (w *listWatcher) mustPoll() bool { return len(w.lists) > 0 && !(w.pushes && w.tracking.Load()) }

// hasJobs reports whether a list has a job. Reading the keys also rearms their tracking.
func (w *listWatcher) hasJobs(ctx context.Context, client *goredis.Client) (bool, error) {
	if len(w.lists) == 0 {
		return false, nil
	}
	n, err := client.Exists(ctx, w.lists...).Result()
	return n > 0, err
}

// HandlePushNotification handles an invalidation. One without keys follows FLUSHALL.
func (w *listWatcher) HandlePushNotification(_ context.Context, _ push.NotificationHandlerContext, message []any) error {
	keys, hasKeys := []any(nil), false
	if len(message) > 1 {
		keys, hasKeys = message[1].([]any)
	}
	if !hasKeys || slices.ContainsFunc(keys, func(key any) bool { name, _ := key.(string); return slices.Contains(w.lists, name) }) {
		notify.Wake(w.changed)
	}
	return nil
}
