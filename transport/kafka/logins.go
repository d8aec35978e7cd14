package kafka

import (
	"fmt"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// logins holds the shared clients of a driver. A connection has the permissions of one user, so only
// processes with the same login share them. The zero value is ready for concurrent use.
type logins struct {
	mu sync.Mutex
	// shared has the clients of each login. The key is made from the process's OAuth options.
	shared map[string]*queue.Shared
	closed bool
}

// of returns the shared clients of a binding that has the options o and connects with config.
func (l *logins) of(b core.Binding, o Options, config *cluster.Config) *queue.Shared {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b.Options != nil && o.SASL != nil { // mechanisms cannot be compared
		own := queue.NewShared(config)
		// Nothing else would close these clients. After Close, each ends with its last user.
		own.Close()
		return own
	}
	key := fmt.Sprintf("%q", o.OAuth)
	if b.Options == nil {
		key = fmt.Sprintf("%q", OAuth{}) // the driver's login
	}
	if l.shared == nil {
		l.shared = map[string]*queue.Shared{}
	}
	if l.shared[key] == nil {
		l.shared[key] = queue.NewShared(config)
	}
	if l.closed {
		l.shared[key].Close()
	}
	return l.shared[key]
}

func (l *logins) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, shared := range l.shared {
		shared.Close()
	}
}
