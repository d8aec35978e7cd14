package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
)

// The parts of a source that can fail apart from each other.
type part uint8

const (
	partJobs      part = iota // the topic of jobs is read
	partRetries               // the retry topics are read
	partMove                  // waiting jobs move on
	partCommit                // what is finished is committed
	partTopic                 // there is a topic of jobs
	partJobsGroup             // the member that reads jobs is in the group
	partRetriesGroup
	partJobsLink // it can reach a broker
	partRetriesLink
	partCount
)

// groupOf and linkOf are the parts that stand for a member's membership and connections.
func groupOf(member part) part { return member + partJobsGroup }
func linkOf(member part) part  { return member + partJobsLink }

// health turns the states of a source's parts into notices. It is safe for
// concurrent use.
type health struct {
	notices core.Notices
	topic   string

	mu     sync.Mutex
	joined [2]bool // of the members
	faults [partCount]error
	told   bool
	last   core.Status
}

// report notes that a part works (nil) or does not. States reach the engine in
// order.
func (h *health) report(p part, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults[p] = err
	h.tell()
}

// join notes that a member has been taken into the group, or is out of it.
func (h *health) join(p part, in bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.joined[p] = in
	h.tell()
}

func (h *health) tell() {
	status := core.Status{Ready: true}
	if !h.joined[partJobs] || !h.joined[partRetries] {
		status = core.Status{Reason: "topic " + h.topic + ": the group has not taken this member in"}
	}
	for _, fault := range h.faults {
		if fault != nil {
			status = core.Status{Reason: "topic " + h.topic + ": " + fault.Error()}
			break
		}
	}
	if !h.told || status != h.last {
		h.told, h.last = true, status
		h.notices.State(status)
	}
}

// links watches a client's connections: when it has none and cannot make one, its
// source is not ready.
type links struct {
	health *health
	member part
	of     *member // hears of what it asks its group and of the answers; nil = it has none

	mu    sync.Mutex
	alive int
}

var (
	_ kgo.HookBrokerConnect    = (*links)(nil)
	_ kgo.HookBrokerDisconnect = (*links)(nil)
	_ kgo.HookBrokerWrite      = (*links)(nil)
	_ kgo.HookBrokerRead       = (*links)(nil)
)

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (l *links) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		l.alive++
		l.health.report(linkOf(l.member), nil)
	case l.alive == 0 && !errors.Is(err, context.Canceled):
		l.health.report(linkOf(l.member), fmt.Errorf("broker %s:%d cannot be reached: %w", broker.Host, broker.Port, err))
	}
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (l *links) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.alive--
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (l *links) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil && key == int16(kmsg.JoinGroup) && l.of != nil {
		l.of.announce()
	}
}

// OnBrokerRead implements kgo.HookBrokerRead: a heartbeat that is answered ends a fault
// of the membership, which the client would tell again.
func (l *links) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch kmsg.Key(key) {
	case kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat:
		if err == nil {
			l.health.report(groupOf(l.member), nil)
		}
		if err == nil && l.of != nil {
			l.of.beat()
		}
	case kmsg.JoinGroup:
		if l.of != nil {
			l.of.heard()
		}
	}
}

// moveFault is what an answer to a record says of the way to the broker: one that is too
// large for its topic stops no other.
func moveFault(err error) error {
	if errors.Is(err, core.ErrTooLarge) {
		return nil
	}
	return err
}
