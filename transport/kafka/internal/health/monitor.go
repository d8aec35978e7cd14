// Package health derives a source's readiness from its connections, group memberships,
// fetches, produce requests and commits.
package health

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
)

// Component is a part of a source that fails and recovers independently. If several have
// failed, the lowest one is reported.
type Component uint8

const (
	Jobs    Component = iota // fetching the job topic
	Retries                  // fetching the retry topics
	Produce                  // producing retries and dead letters
	Commit                   // committing offsets
	Topic                    // a job topic exists, and all partitions have leaders

	// Membership, connection and silence have one component each for Jobs and Retries.
	membership = Topic + 1
	connection = membership + 2
	silence    = connection + 2
	components = silence + 2
)

// Monitor reports changes of readiness to the engine, in order. It is safe for concurrent use.
type Monitor struct {
	notices core.Notices
	subject string

	mu           sync.Mutex
	joinedByRole [2]bool // the index is Jobs or Retries
	errs         [components]error
	expiries     [components]time.Time // zero for an error that lasts until it is cleared
	last         core.Status           // the zero value differs from every reported status
}

// NewMonitor returns the monitor of a source. subject starts its reasons, such as "topic orders".
func NewMonitor(n core.Notices, subject string) *Monitor {
	return &Monitor{notices: n, subject: subject}
}

// Report sets a component's error. nil clears it.
func (m *Monitor) Report(c Component, err error) { m.set(c, err, time.Time{}) }

// ReportFor is Report for a request that may never be repeated, for example because its partition has moved to
// another member. The error expires after ttl, which must exceed the time between two failures in a row.
func (m *Monitor) ReportFor(c Component, err error, ttl time.Duration) {
	m.set(c, err, time.Now().Add(ttl))
}

func (m *Monitor) set(c Component, err error, expiry time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.errs[c] = err
	m.expiries[c] = expiry
	m.publishLocked()
}

// Expire clears the errors of ReportFor that have not recurred. The source calls it regularly.
func (m *Monitor) Expire() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c, expiry := range m.expiries {
		if m.errs[c] != nil && !expiry.IsZero() && time.Now().After(expiry) {
			m.errs[c] = nil
			m.publishLocked()
		}
	}
}

// produceErrorTTL covers the engine's pause before it settles again, and the timeout of that attempt.
const produceErrorTTL = 3 * producer.SettleTimeout

// ReportProduce reports the result of producing a record. An oversized record is not a
// failure of the source, because it blocks no other record.
func (m *Monitor) ReportProduce(err error) {
	if errors.Is(err, core.ErrTooLarge) {
		err = nil
	}
	m.ReportFor(Produce, err, produceErrorTTL)
}

// SetJoined records whether the Jobs or Retries member is in its group.
func (m *Monitor) SetJoined(role Component, joined bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joinedByRole[role] = joined
	m.publishLocked()
}

func (m *Monitor) publishLocked() {
	status := core.Status{Ready: true}
	if err := cmp.Or(m.errs[:]...); err != nil {
		status = core.Status{Reason: m.subject + ": " + err.Error()}
	} else if !m.joinedByRole[Jobs] || !m.joinedByRole[Retries] {
		status = core.Status{Reason: m.subject + ": waiting to join the group"}
	}
	if status != m.last {
		m.last = status
		m.notices.State(status)
	}
}
