package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// Shared is a connection on which many processes make calls at once, each on one channel. Further
// connections are opened only when the channel limit requires them. Nobody publishes or consumes
// on them, so neither an alarm nor a slow queue stops the broker from reading. It is safe for
// concurrent use.
type Shared struct {
	dialer *Dialer
	name   string
	linger time.Duration

	mu       sync.Mutex
	conns    []*sharedConn
	dialing  *attempt        // nil unless a user is dialling
	suspects map[string]bool // names whose last Do broke its connection
}

type sharedConn struct {
	*Conn
	users  int
	linger time.Duration
	expiry *time.Timer // runs while there are no users
}

// attempt is one dial, whose failure its waiters share.
type attempt struct {
	done chan struct{}
	// err is why the dial has failed. It stays nil if the dialling user gave up, so that a waiter dials again.
	err error
}

// NewShared returns a Shared without connecting. A connection without users is closed after linger.
func NewShared(d *Dialer, name string, linger time.Duration) *Shared {
	return &Shared{dialer: d, name: name, linger: linger, suspects: map[string]bool{}}
}

// Take returns a connection on which the caller may use one channel until Release.
func (s *Shared) Take(ctx context.Context) (*Conn, error) {
	for {
		c, dial, own := s.join()
		if c != nil {
			return c, nil
		}
		if own {
			return s.dial(ctx, dial)
		}
		if !notify.Wait(ctx, dial.done) {
			return nil, s.dialer.Unanswered(ctx)
		}
		if dial.err != nil {
			return nil, dial.err
		}
	}
}

// join returns a connection that has room, or else a dial. own says that the caller must make it.
func (s *Shared) join() (c *Conn, dial *attempt, own bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, shared := range s.conns {
		// Half of the channels are a reserve for calls that outlast their user.
		if !shared.Closed() && shared.users < max(int(shared.AMQP.Config.ChannelMax)/2, 1) {
			shared.users++
			shared.stopExpiry()
			return shared.Conn, nil, false
		}
	}
	own = s.dialing == nil
	if own {
		s.dialing = &attempt{done: make(chan struct{})}
	}
	return nil, s.dialing, own
}

func (s *Shared) dial(ctx context.Context, dial *attempt) (*Conn, error) {
	c, err := s.dialer.Dial(ctx, s.name, func() {})
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(dial.done)
	s.dialing = nil
	switch {
	case err == nil:
		c.spare = make(chan *amqp091.Channel, c.AMQP.Config.ChannelMax/2)
		s.conns = append(s.conns, &sharedConn{Conn: c, users: 1, linger: s.linger})
	case ctx.Err() == nil:
		dial.err = err
	}
	return c, err
}

// Release ends a use of c. ctx limits the wait if that closes it.
func (s *Shared) Release(ctx context.Context, c *Conn) {
	s.mu.Lock()
	i := slices.IndexFunc(s.conns, func(shared *sharedConn) bool { return shared.Conn == c })
	shared := s.conns[i]
	shared.users--
	lingers := shared.users == 0 && shared.linger > 0 && !c.Closed()
	if lingers {
		shared.expiry = time.AfterFunc(shared.linger, func() { s.closeUnused(context.Background(), shared) })
	}
	s.mu.Unlock()
	if !lingers {
		s.closeUnused(ctx, shared)
	}
}

// closeUnused closes a connection unless it has users.
func (s *Shared) closeUnused(ctx context.Context, shared *sharedConn) {
	s.mu.Lock()
	i := slices.Index(s.conns, shared)
	unused := i >= 0 && shared.users == 0
	if unused {
		shared.stopExpiry()
		s.conns = slices.Delete(s.conns, i, i+1)
	}
	s.mu.Unlock()
	if unused {
		shared.Close(ctx)
	}
}

func (c *sharedConn) stopExpiry() {
	if c.expiry != nil {
		c.expiry.Stop()
		c.expiry = nil
	}
}

// Close closes the unused connections now, and the others when their last user leaves. A later
// call connects again.
func (s *Shared) Close(ctx context.Context) {
	s.mu.Lock()
	conns := slices.Clone(s.conns)
	for _, shared := range conns {
		shared.linger = 0
	}
	s.mu.Unlock()
	for _, shared := range conns {
		s.closeUnused(ctx, shared)
	}
}

// Do runs a repeatable call that uses the connection only through OnChannel, and leaves no state
// on the channel.
//
// Another user may break the shared connection. The call is then repeated on one of its own, which
// has the given name. A name that breaks a connection stays off the shared one until a call of it
// leaves its connection open.
func (s *Shared) Do(ctx context.Context, name string, call func(*Conn) error) error {
	if !s.isSuspect(name) {
		c, err := s.Take(ctx)
		if err != nil {
			return err
		}
		err = call(c)
		broken := err != nil && c.Closed()
		s.Release(ctx, c)
		if errors.Is(err, ErrNoReply) {
			s.setSuspect(name, true)
			return err
		}
		if !broken {
			return err
		}
	}
	// The dial below fails if the broker allows no further connection. The next call must then be free to use
	// the shared one.
	s.setSuspect(name, false)
	return s.dialer.Do(ctx, name, func(c *Conn) error {
		err := call(c)
		s.setSuspect(name, c.Closed())
		return err
	})
}

func (s *Shared) isSuspect(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspects[name]
}

func (s *Shared) setSuspect(name string, suspect bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if suspect {
		s.suspects[name] = true
	} else {
		delete(s.suspects, name)
	}
}
