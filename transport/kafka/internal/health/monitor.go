// Package health derives a source's readiness from its connections, group memberships,
// fetches, produce requests and commits.
package health

import (
	"cmp"
	"errors"
	"sync"

	"github.com/goconsumer/consumer/core"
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
	last         core.Status // the zero value differs from every reported status
}

// NewMonitor returns the monitor of a source. subject starts its reasons, such as "topic orders".
func NewMonitor(n core.Notices, subject string) *Monitor {
	return &Monitor{notices: n, subject: subject}
}

// Report sets a component's error. nil clears it.
func (m *Monitor) Report(c Component, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.errs[c] = err
	m.publishLocked()
}

// ReportProduce reports the result of producing a record. An oversized record is not a
// failure of the source, because it blocks no other record.
func (m *Monitor) ReportProduce(err error) {
	if errors.Is(err, core.ErrTooLarge) {
		err = nil
	}
	m.Report(Produce, err)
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
