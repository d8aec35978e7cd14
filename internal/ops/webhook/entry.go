package webhook

import (
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/ops/status"
)

const (
	// An incident is clearly worse if one of its sizes has grown tenfold. One without sizes needs three times the problems.
	sizeGrowth    = 10
	problemGrowth = 3

	// newsInterval is the shortest time between two posts about an incident.
	newsInterval = time.Minute
	// reminderInterval applies while an incident is critical.
	reminderInterval = time.Hour
)

// entry is an open incident, or one whose end is not announced yet. Its Problem is what the latest post has said, or
// what the next will say. It keeps the id, kind and subject with which it has opened.
//
// Release 0.5.0 has stored only the members up to Announced.
type entry struct {
	status.Problem
	OpenedAt  time.Time `json:"opened_at"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	Announced bool      `json:"announced"`

	// Members has the ids of the problems that have been part of it. It ends when all of them are gone.
	Members []string `json:"members,omitempty"`
	// OpenedAs is the notify.name under which it has opened, so that its end has the same key after a rename.
	OpenedAs *string `json:"opened_as,omitempty"`
	// Pending is the event of a further post that is due, or "".
	Pending string `json:"pending,omitempty"`
	// AbsentSince is set while all its problems are gone. It is stored, because a sender may live for less than endAfter.
	AbsentSince time.Time `json:"absent_since,omitzero"`

	// These belong to Problem.
	DescribedAt time.Time        `json:"described_at,omitzero"`
	Problems    []string         `json:"problems,omitempty"`
	Sizes       map[string]int64 `json:"sizes,omitempty"`
	IsBrief     bool             `json:"brief,omitempty"`
}

func newEntry(problems []status.Problem, since, now time.Time) entry {
	e := entry{Problem: problems[0], OpenedAt: since.UTC()}
	e.describe(problems, now)
	e.Members = e.Problems
	return e
}

func (e *entry) has(problemID string) bool {
	return e.ID == problemID || slices.Contains(e.Members, problemID)
}

func (e *entry) hasAny(problems []status.Problem) bool {
	return slices.ContainsFunc(problems, func(p status.Problem) bool { return e.has(p.ID) })
}

func (e *entry) describe(problems []status.Problem, now time.Time) {
	incident := status.NewIncident(problems)
	incident.ID = e.ID
	incident.Kind = e.Kind
	incident.Subject = e.Subject
	e.Problem = incident.Problem
	e.IsBrief = status.IsBrief(incident.Problem)
	e.Problems = incident.Problems
	e.Sizes = status.Sizes(problems)
	e.DescribedAt = now.UTC()
}

// follow takes the current problems of the incident, and reports whether the entry has changed.
func (e *entry) follow(problems []status.Problem, now time.Time) (changed bool) {
	for _, p := range problems {
		if !e.has(p.ID) {
			// The oldest members make room, because each start of a crashing host has another id.
			kept := e.Members[max(len(e.Members)-len(problems)-maxOpen, 0):]
			e.Members = append(slices.Clone(kept), p.ID)
			changed = true
		}
	}
	if e.DescribedAt.IsZero() { // An older release has stored it, so there is nothing to compare with yet.
		e.DescribedAt = now.UTC()
		e.Sizes = status.Sizes(problems)
		return true
	}
	event := e.nextEvent(problems, now)
	if event == "" {
		return e.lowerSizes(status.Sizes(problems), now) || changed
	}
	e.describe(problems, now)
	if e.Announced {
		e.Pending = event
	}
	return true
}

// nextEvent returns why the incident should be posted again, or "".
func (e *entry) nextEvent(problems []status.Problem, now time.Time) string {
	quiet := now.Sub(e.DescribedAt)
	switch {
	case quiet >= newsInterval && e.isExceededBy(problems):
		return eventWorse
	case quiet >= reminderInterval && problems[0].Severity == status.Critical:
		return eventReminder
	}
	return ""
}

// isExceededBy reports whether the current problems of the incident are clearly worse than its description.
func (e *entry) isExceededBy(problems []status.Problem) bool {
	sizes := status.Sizes(problems)
	for name, size := range sizes {
		if size >= sizeGrowth*max(e.Sizes[name], 1) {
			return true
		}
	}
	current := status.NewIncident(problems)
	hasSpread := e.Processes != nil && slices.ContainsFunc(current.Processes, func(name string) bool { return !slices.Contains(e.Processes, name) })
	isNowCritical := current.Severity == status.Critical && e.Severity != status.Critical
	hasMultiplied := len(sizes) == 0 && len(problems) >= problemGrowth*max(len(e.Problems), 1)
	return hasSpread || isNowCritical || hasMultiplied
}

// lowerSizes follows an incident that has shrunk, so that one which stays open for routine reasons cannot hide its
// next peak. It reports whether it has changed anything.
func (e *entry) lowerSizes(current map[string]int64, now time.Time) (changed bool) {
	const peakLifetime = 15 * time.Minute
	if now.Sub(e.DescribedAt) < peakLifetime {
		return false
	}
	e.Sizes = maps.Clone(e.Sizes)
	for name, before := range e.Sizes {
		if current[name] < before/sizeGrowth {
			e.Sizes[name] = current[name]
			changed = true
		}
	}
	return changed
}
