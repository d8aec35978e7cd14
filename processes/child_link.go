package processes

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

const (
	reportInterval = 100 * time.Millisecond
	// longestInterval is the time between two reports of the longest-running jobs.
	longestInterval = time.Second
	// maxEvents limits the events that are buffered between two reports. Further events are dropped.
	maxEvents = 1 << 16

	// Once maxWholeErrors events are buffered, the errors of further ones are cut to shortErrorBytes.
	maxWholeErrors  = 2048
	shortErrorBytes = 256
)

// Link is a child process's connection to its parent. Call Connect, create a Manager for the
// replica with the link's Listener, then call Serve.
type Link struct {
	setup     []byte
	commands  *gob.Decoder
	reports   *sender[report]
	onRefresh func(ctx context.Context, dir string)
	onNotify  func()

	mu     sync.Mutex
	busy   bool // the parent knows that handlers may be running
	events []childEvent

	longest   []snapshot.RunningJob // the longest-running jobs that were last sent
	longestAt time.Time
}

// Connect blocks until it has read the parent's setup message.
func Connect(commands io.Reader, reports io.Writer) (*Link, error) {
	l := &Link{commands: gob.NewDecoder(commands), reports: newSender[report](reports)}
	var first command
	if err := l.commands.Decode(&first); err != nil {
		return nil, fmt.Errorf("read the setup from the parent: %w", err)
	}
	if first.Op != opSetup {
		return nil, errors.New("the parent sent no setup: this command is internal to consumer run")
	}
	l.setup = first.Setup
	return l, nil
}

// Setup returns the Child.Setup that the parent sent.
func (l *Link) Setup() []byte { return l.setup }

// Listener returns a listener that forwards events to the parent's Options.Relayed.
func (l *Link) Listener() core.Listener { return l.forward }

func (l *Link) forward(e *core.Event) {
	switch e.Kind {
	case eventkind.Started:
		l.reportBusy()
	case eventkind.Waiters: // the child stores them itself
		return
	case eventkind.Status: // sent as report.Status
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.events) < maxEvents {
		l.events = append(l.events, newChildEvent(e, len(l.events)))
	}
	if e.Kind == core.EventRedelivered || e.Kind == eventkind.Suspect { // the job may crash this process before the next report
		if l.reports.send(&report{Events: l.events}) == nil {
			l.events = nil
		}
	}
}

// newChildEvent copies an event that follows the given number of buffered ones.
func newChildEvent(e *core.Event, buffered int) childEvent {
	event := childEvent{Kind: e.Kind, Type: e.Type, Outcome: e.Outcome, Reason: e.Reason, Cause: e.Cause, Cost: e.Cost, Wait: e.Wait, N: e.N}
	if !e.Failed() {
		return event
	}
	event.ErrText = e.ErrText
	if buffered >= maxWholeErrors {
		event.ErrText = errtext.Cut(e.ErrText, shortErrorBytes)
	}
	return event
}

// reportBusy notifies the parent before a handler starts, so that the parent can attribute a
// crash to the job.
func (l *Link) reportBusy() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.busy {
		l.busy = true
		_ = l.reports.send(&report{Busy: true}) // readCommands detects a dead parent
	}
}

// Refuse reports a startup error to the parent. Call it instead of Serve.
func (l *Link) Refuse(err error) { _ = l.reports.send(&report{End: newChildExit(err)}) }

// Serve runs m under the parent's control and sends reports until it stops. If the parent
// exits, m is aborted. The goroutine that reads commands outlives Serve.
func (l *Link) Serve(ctx context.Context, m *Manager) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// The parent may have paused the process while this OS process was starting.
	starting, start := context.WithCancel(ctx)
	defer start()
	go l.readCommands(ctx, m, start, stop)
	_ = l.reports.send(&report{Serving: true}) // readCommands detects a dead parent
	select {
	case <-starting.Done():
	case <-m.stopping.Done():
	}
	ended := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() { l.report(m, ended) })
	err := m.Run(ctx)
	close(ended)
	reporting.Wait()
	l.Refuse(err)
	return err
}

func (l *Link) readCommands(ctx context.Context, m *Manager, start, stop func()) {
	var refreshed <-chan struct{}
	for {
		var o command
		if l.commands.Decode(&o) != nil {
			m.Abort()
			return
		}
		switch o.Op {
		case opOverride:
			m.SetOverrides(map[string]supervision.Override{m.current()[0].spec.Name: o.Override})
			start()
		case opWindDown:
			m.windDown()
		case opStop:
			stop()
		case opAbort:
			m.Abort()
		case opRefresh:
			refreshed = l.refreshAfter(ctx, refreshed, o.Dir)
		case opNotify:
			if l.onNotify != nil {
				l.onNotify()
			}
		}
	}
}

// report periodically sends status and events, and once more when the manager stops.
func (l *Link) report(m *Manager, ended <-chan struct{}) {
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	var last childStatus
	for over := false; !over; {
		select {
		case <-tick.C:
		case <-ended:
			over = true
		}
		l.reportNow(m, &last)
	}
}

func (l *Link) reportNow(m *Manager, last *childStatus) {
	m.overriding.Lock() // an override is reported only once it is in effect
	defer m.overriding.Unlock()
	// reportBusy takes the same lock, so no handler can start between reading an idle status and
	// sending it.
	l.mu.Lock()
	defer l.mu.Unlock()
	s := m.Status()[0]
	now := childStatus{
		Ready: s.Ready, Paused: s.State == supervision.StatePaused, Reason: s.Reason,
		Running: s.Running, Held: s.Held, Stuck: s.Stuck, Finished: s.Finished, Slots: s.Slots, Override: s.Override,
	}
	r := report{Events: l.events, Longest: l.changedLongest(m, s.Name)}
	if idle := l.busy && now.Running == 0; now != *last || idle {
		r.Status = &now
		l.busy = now.Running > 0
	}
	if r.Status == nil && r.Longest == nil && len(r.Events) == 0 {
		return
	}
	if l.reports.send(&r) == nil {
		*last = now
		l.events = nil
	}
}

// changedLongest returns the longest-running jobs if they are due and have changed. The caller
// holds mu.
func (l *Link) changedLongest(m *Manager, process string) *childJobs {
	if time.Since(l.longestAt) < longestInterval {
		return nil
	}
	before := l.longest
	l.longest = m.LongestRunning(process)
	l.longestAt = time.Now()
	if slices.Equal(before, l.longest) {
		return nil
	}
	return &childJobs{l.longest}
}
