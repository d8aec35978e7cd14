package reconcile

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/address"
)

const (
	// arrivalGrace is the time for a job that is due to reach its queue, and for clocks that differ.
	arrivalGrace = 10 * time.Second
	// overtakenFor is how much older than every ready job of its queue a job must be to look lost.
	overtakenFor = 5 * time.Minute
	// fewJobs is the limit of a feature's list if no job can be gone.
	fewJobs = 10
)

// Verdict says whether a job still has a message.
type Verdict int

// Unknown must never end a job. It allows only repairs that are safe if the job is present.
const (
	Unknown Verdict = iota
	Present
	Gone
)

// Job is an overdue job of a feature.
type Job struct {
	ID string
	// Matches replaces ID for a feature that knows the job in another way.
	Matches func(Message) bool
	// Address is where the job was published or last received, for a job that has a record. It points to the zero value
	// if the record is from a release without addresses.
	Address *address.Address
	Due     time.Time
	// Value is the feature's own.
	Value any
}

// Survey is what two looks have shown of a process.
type Survey struct {
	Process string
	// Limit is the one that Asker.Overdue was given.
	Limit         int
	first, second *look
}

// survey returns how long all hosts leave the process alone.
func (r *Reconciler) survey(ctx context.Context, process *config.Process, askers []Asker) (rest time.Duration, _ error) {
	first, err := r.look(ctx, process)
	if err != nil {
		return 0, err
	}
	limit := fewJobs
	if first.isComplete {
		limit = len(first.messages) + maxSearched
	}
	// The lists precede a look, because the record of a job in a long transaction is old when it appears.
	s := &Survey{Process: process.Name, Limit: limit, first: first}
	var actions []func()
	for _, asker := range askers {
		var jobs []Job
		if asker.Overdue != nil {
			jobs = asker.Overdue(ctx, process.Name, first.began.Add(-arrivalGrace), limit)
			jobs = slices.DeleteFunc(jobs, first.has)
		}
		if asker.Overdue == nil || len(jobs) > 0 {
			actions = append(actions, func() { asker.Act(ctx, s, jobs) })
		}
	}
	if len(actions) == 0 {
		return first.rest(), nil
	}
	wait.Sleep(ctx, Interval)
	s.second, err = r.look(ctx, process)
	if err != nil {
		return 0, err
	}
	for _, act := range actions {
		act()
	}
	return s.second.rest(), nil
}

// Verdict judges a job that was listed for this survey.
func (s *Survey) Verdict(job Job) Verdict {
	switch {
	case s.first.has(job) || s.second.has(job):
		return Present
	case s.isAbsent(job) && s.first.covers(job) && s.second.covers(job):
		return Gone
	}
	return Unknown
}

// isAbsent reports whether a job is at none of the known addresses.
func (s *Survey) isAbsent(job Job) bool { return s.first.rulesOut(job) && s.second.rulesOut(job) }

// IsSuspect reports whether a job whose verdict is Unknown deserves an operator's attention.
func (s *Survey) IsSuspect(job Job) bool {
	mayWait := s.first.mayHoldBack && s.second.mayHoldBack
	isOvertaken := s.PassedAt().After(job.Due.Add(overtakenFor)) && !mayWait && !s.second.hasUnexplainedDelayed
	return s.Verdict(job) == Unknown && (s.isAbsent(job) || isOvertaken)
}

// GoneBefore is Verdict for a feature that compares due times in its store. Its jobs that were due before the result
// are gone. isOwn tells their ids.
func (s *Survey) GoneBefore(isOwn func(id string) bool) time.Time {
	return earlier(s.first.goneBefore(isOwn), s.second.goneBefore(isOwn))
}

// PassedAt returns a time before which no ready job seems to have become due. An older job may still be on a host.
func (s *Survey) PassedAt() time.Time { return earlier(s.first.passedAt, s.second.passedAt) }

// HadNoBacklog reports whether workers had fetched every ready job at one of the looks.
func (s *Survey) HadNoBacklog() bool { return !s.first.hasBacklog || !s.second.hasBacklog }

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
