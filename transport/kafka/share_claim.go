package kafka

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// claim is one record that the share group has given to this source, until the broker has
// heard what became of it.
type claim struct {
	record *kgo.Record // the client's own: it knows what to tell by that
	found  int
	lost   chan struct{} // closed when it is no longer ours
	lease  time.Duration // of the broker's lock on it

	// Guarded by the mu of the source's group.
	renewed time.Time // when the lock was taken, or kept, for another lease
	out     bool      // handed out
	moving  bool      // it has its verdict
	gone    bool      // answered, or lost
}

// shareHooks hears what the client of a share group says beside its polls.
type shareHooks struct{ source *shareSource }

var (
	_ kgo.HookFetchRecordBuffered = shareHooks{}
	_ kgo.HookBrokerDisconnect    = shareHooks{}
	_ kgo.HookBrokerRead          = shareHooks{}
)

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered. At each poll the client
// accepts what has no answer of the poll before, done or not. It knows records by their
// contexts: without that it leaves them alone, and each has an answer of its own.
func (shareHooks) OnFetchRecordBuffered(r *kgo.Record) {
	r.Context = unseen{context.Background(), r.Context}
}

// unseen is a context that keeps another one for later.
type unseen struct {
	context.Context
	kept context.Context
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect: the broker takes back what a
// connection held.
func (h shareHooks) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { h.source.doubt() }

// OnBrokerRead implements kgo.HookBrokerRead: who fetches is a member.
func (h shareHooks) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err != nil || key != int16(kmsg.ShareFetch) || h.source.fetching.Err() != nil {
		return
	}
	h.source.up.Do(func() {
		close(h.source.joined)
		h.source.group.health.join(partJobs, true)
	})
}

// fetchLoop takes records as long as Receive has nothing to hand out.
func (s *shareSource) fetchLoop() {
	defer close(s.fetched)
	wake(s.hungry)
	for wait(s.fetching, s.hungry) {
		if s.isHungry() {
			s.take(s.poll())
			wake(s.hungry) // what came may have gone another way
		}
	}
	// What a fetch that was under way has brought is on hand now, or never comes.
	if cluster.Sleep(s.told, 2*shareWait) {
		s.take(s.client.PollFetches(s.fetching))
	}
}

// poll waits for records; after a fault of reading at most for as long as that is
// remembered.
func (s *shareSource) poll() kgo.Fetches {
	ctx := s.fetching
	if s.faulty {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, faultMemory)
		defer cancel()
	}
	return s.client.PollFetches(ctx)
}

func (s *shareSource) isHungry() bool {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	return s.waiting && len(s.ready) == 0
}

// take claims what came. What comes for the first time can be handed out. What was given
// out before, in vain, goes to the due store, which keeps account of it: the share group
// would drop it for good after some more times.
func (s *shareSource) take(fetches kgo.Fetches) {
	s.hearErrors(fetches)
	if fetches.NumRecords() == 0 {
		if fetches.Err() != nil {
			cluster.Sleep(s.fetching, 100*time.Millisecond)
		}
		return
	}
	now := time.Now()
	var again []*claim
	s.group.mu.Lock()
	fetches.EachRecord(func(r *kgo.Record) {
		r.Context = r.Context.(unseen).kept
		message.StripReserved(r)
		c := &claim{record: r, lost: make(chan struct{}), found: int(r.DeliveryCount()) - 1, lease: r.AcquisitionDeadline().Sub(now), renewed: now}
		s.claims[c] = struct{}{}
		if c.found > 0 {
			again = append(again, c)
		} else {
			s.ready = append(s.ready, c)
		}
	})
	s.group.mu.Unlock()
	wake(s.group.wake)
	wake(s.speak)
	for _, c := range again {
		s.move(c, func(err error) {
			if err != nil { // nothing is known to be wrong with the job: so it may run from here
				s.offer(c)
			}
		})
	}
}

// hearErrors makes the faults of a fetch known, and the end of earlier ones: the client
// tells one that lasts at every fetch.
func (s *shareSource) hearErrors(fetches kgo.Fetches) {
	before := s.faulty
	s.faulty = false
	fetches.EachError(s.hearError)
	if before && !s.faulty {
		s.group.health.report(partJobs, nil)
	}
}

// hearError makes a fault of the group or of a partition known.
func (s *shareSource) hearError(topic string, _ int32, err error) {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kgo.ErrClientClosed) {
		return // the poll's own end
	}
	of, doing := partJobs, "read topic "+topic
	if _, group := errors.AsType[*kgo.ErrGroupSession](err); group {
		of, doing = partJobsGroup, "be a member of share group "+s.group.topology.Group
	}
	err = cluster.Wrap(doing, err)
	s.group.health.report(of, err)
	s.faulty = s.faulty || of == partJobs
	if core.IsSetup(err) {
		s.group.fail(err)
	}
	select {
	case s.refused <- err:
	default: // it has been told one
	}
}

// offer lets a claim be handed out, as the next one.
func (s *shareSource) offer(c *claim) {
	s.group.mu.Lock()
	if !c.gone {
		s.ready = slices.Insert(s.ready, 0, c)
	}
	s.group.mu.Unlock()
	wake(s.group.wake)
}

// Receive implements core.Source. What is due comes before what is new.
func (s *shareSource) Receive(ctx context.Context, most int) ([]*core.Delivery, error) {
	for {
		s.group.mu.Lock()
		ds, err := s.takeLocked(most), s.group.failure
		s.waiting = len(ds) == 0
		s.group.mu.Unlock()
		s.group.tellFound(ds)
		if len(ds) > 0 || err != nil {
			return ds, err
		}
		wake(s.hungry)
		if !wait(ctx, s.group.wake) {
			s.group.mu.Lock()
			s.waiting = false
			s.group.mu.Unlock()
			return nil, nil
		}
	}
}

// takeLocked hands out what may be handed out now. A job that must run alone has nothing
// beside it.
func (s *shareSource) takeLocked(most int) []*core.Delivery {
	r := s.group
	ds := r.takeLocked(most)
	if r.stopped || r.failure != nil || r.alone != nil {
		return ds
	}
	for len(s.ready) > 0 && len(ds) < most && !slices.ContainsFunc(ds, isSuspect) {
		c := s.ready[0]
		if c.found >= suspectAfter && len(ds) > 0 {
			break
		}
		s.ready = s.ready[1:]
		c.out = true
		r.inFlight++
		d := deliveryOf(c.record)
		d.ID = message.ID(d.Ref)
		d.Found, d.Lost, d.Native = core.Count{N: c.found}, c.lost, c
		ds = append(ds, d)
	}
	return ds
}

func isSuspect(d *core.Delivery) bool { return d.Found.N >= suspectAfter }

// returnLocked ends the time in which a claim was out.
func (s *shareSource) returnLocked(c *claim) {
	if !c.out {
		return
	}
	c.out = false
	r := s.group
	if r.inFlight--; r.inFlight == 0 {
		r.retries.hurryLocked() // nothing more will come to its commit
		wake(r.wake)
	}
}

// dropLocked forgets a claim that is answered or lost.
func (s *shareSource) dropLocked(c *claim) {
	if c.gone {
		return
	}
	c.gone = true
	s.returnLocked(c)
	delete(s.claims, c)
	s.ready = slices.DeleteFunc(s.ready, func(r *claim) bool { return r == c })
}
