// Package settle removes jobs from a processing list and stores their retries and dead
// letters, atomically and once.
//
// Every script call has a sequence number. A call whose reply is lost is resent with the
// same number before any other, and the server returns the stored reply. So is a call that
// too few replicas acknowledged, because a new master may not have it.
package settle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// Attempts is how often a call is sent before its batch is reported as unsettled.
const Attempts = len(backoffs)

var backoffs = [...]time.Duration{0, 50 * time.Millisecond, 500 * time.Millisecond}

// Settler runs the calls of one source on a single goroutine, which keeps their sequence
// numbers in order. It is safe for concurrent use.
type Settler struct {
	q        *broker.Queue
	leases   *lease.Manager
	notices  core.Notices
	receiver TurnReceiver
	worker   sync.WaitGroup

	mu     sync.RWMutex // read-locked while sending to tasks
	closed bool
	tasks  chan func()

	// Owned by the worker goroutine.
	sequence uint64
	pending  map[*lease.Consumer]*call // calls whose outcome is unknown
}

type call struct {
	args               []any
	mayHaveRun         bool
	makesKeysClaimable bool               // a key of a keyed queue may become claimable, at once or after a delay
	apply              func(script.Reply) // runs at most once
}

// TurnReceiver is the receiver of the same source. The settler of a keyed queue calls it.
type TurnReceiver interface {
	AwaitsTurn() bool
	NoticeTurn()
}

// Start returns a running Settler.
func Start(q *broker.Queue, leases *lease.Manager, notices core.Notices, receiver TurnReceiver) *Settler {
	s := &Settler{q: q, leases: leases, notices: notices, receiver: receiver, tasks: make(chan func(), 64), pending: map[*lease.Consumer]*call{}}
	s.worker.Go(func() {
		for task := range s.tasks {
			task()
		}
	})
	return s
}

// Close waits for the queued calls, whose attempts are bounded. Call it once.
func (s *Settler) Close() {
	s.mu.Lock()
	s.closed = true
	close(s.tasks)
	s.mu.Unlock()
	s.worker.Wait()
}

// enqueue passes a task to the worker goroutine, or returns false after Close.
func (s *Settler) enqueue(task func()) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.closed {
		s.tasks <- task
	}
	return !s.closed
}

// send makes a new call and sets its args[1] to its sequence number. It returns nil once apply
// has run. After an error, either nothing has changed or the call stays pending.
func (s *Settler) send(c *lease.Consumer, before fault.Point, p *call) error {
	if err := fault.At(before); err != nil {
		return s.q.Wrap("settle", err)
	}
	s.sequence++
	p.args[1] = s.sequence
	if p.makesKeysClaimable && s.receiver.AwaitsTurn() {
		p.args = append(p.args, argSkipSignal)
	}
	maps.DeleteFunc(s.pending, func(owner *lease.Consumer, _ *call) bool { return owner.IsLost() })
	s.pending[c] = p
	return s.flush(c)
}

// flush sends c's pending call, if any, until its outcome is known or the attempts run out.
func (s *Settler) flush(c *lease.Consumer) (err error) {
	p, k := s.pending[c], s.q.Keys
	if p == nil {
		return nil
	}
	keys := append([]string{k.Leases, c.Processing, c.Sequence, k.Crashes, k.Delay, k.Wakeup, k.Dead, k.DeadRaw}, k.Lists...)
	if s.q.IsOnCluster() {
		// While a slot migrates, a node runs a script if all its keys exist there. It could then abort the
		// script after a job was removed and before its retry or dead letter is stored. This key never
		// exists, so the node refuses the whole call instead.
		keys = append(keys, c.Sequence+":fence")
	}
	settle := script.Settle
	if k.Keyed {
		settle = script.SettleKeys
		keys = k.Groups.After(keys...)
	}
	for _, backoff := range backoffs {
		time.Sleep(backoff)
		var result any
		result, err = s.q.Eval(context.Background(), settle, keys, p.args...)
		if result == "LOST" {
			delete(s.pending, c)
			s.leases.MarkLost(c)
			return core.ErrStale
		}
		if err == nil {
			err = fault.At(fault.RedisSettled)
		}
		if err == nil {
			delete(s.pending, c)
			if p.makesKeysClaimable {
				s.receiver.NoticeTurn()
			}
			p.apply(script.ParseReply(result.([]any)))
			return nil
		}
		if broker.IsReply(err) {
			break
		}
		p.mayHaveRun = true
	}
	if !p.mayHaveRun {
		delete(s.pending, c)
	}
	return s.q.Wrap("settle jobs of "+s.q.Binding.Queue, err)
}

// record applies the script's result code to a delivery and returns it as an error.
func (s *Settler) record(d *lease.Delivery, code byte, message string) error {
	switch code {
	case script.OK, script.NotFound:
		d.Removed = true
		d.ForgetProgress()
		if code == script.NotFound {
			d.Result = core.ErrStale
		}
		d.Owner.Untrack(d.Stored)
		return d.Result
	case script.DeadFull:
		return core.ErrDeadLettersFull
	}
	if k := s.q.Keys; strings.HasPrefix(message, "WRONGTYPE") {
		keys := slices.Concat(k.DeadLists(), []string{k.Delay}, k.Lists)
		message += "; one of these keys has another type, rename it: " + strings.Join(keys, ", ")
	}
	return fmt.Errorf("settle a job of %s: redis at %s answered: %s", s.q.Binding.Queue, s.q.Address(), message)
}

// knownResult returns the result of a delivery that an earlier call or a lost lease decided.
func knownResult(d *lease.Delivery) (known bool, err error) {
	if d.Removed {
		return true, d.Result
	}
	return d.Owner.IsLost(), core.ErrStale
}
