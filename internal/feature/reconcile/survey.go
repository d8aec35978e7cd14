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
	// arrivalGrace is how long a job must have been due to count as overdue. It allows for the job's way to its queue,
	// and for clock skew.
	arrivalGrace = 10 * time.Second
	// overtakenFor is how much older than the oldest ready job a job must be to become a suspect.
	overtakenFor = 5 * time.Minute
	// incompleteScanLimit limits a participant's list after an incomplete scan. No job can be Gone then, so a sample suffices.
	incompleteScanLimit = 10
)

// Verdict says whether a job still has a message.
type Verdict int

const (
	// Unknown means that the scans prove nothing. A participant must never end such a job. It may only make repairs
	// that are safe if the job is present.
	Unknown Verdict = iota
	// Present means that a scan has found a message of the job.
	Present
	// Gone means that both scans would have found a message of the job, and neither did.
	Gone
)

// Job is an overdue job of a participant.
type Job struct {
	ID string
	// Matches identifies the job's messages if the participant does not know the job's id. It then replaces ID.
	Matches func(Message) bool
	// Address is where the job was published or last received. It is nil for a job without a tracking record. It points to
	// the zero value if the record is from a release without addresses.
	Address *address.Address
	Due     time.Time
	// Value is for the participant's own use.
	Value any
}

// Survey is the result of two scans of a process, which are at least Interval apart.
type Survey struct {
	Process string
	// Limit is the limit that was passed to Participant.Overdue.
	Limit         int
	first, second *scan
}

// survey scans a process twice, and lets the participants act on the result. It skips the second scan if no participant
// needs it. It returns how long all hosts wait before the next survey of the process.
func (r *Reconciler) survey(ctx context.Context, process *config.Process, participants []Participant) (cooldown time.Duration, _ error) {
	first, err := r.scanProcess(ctx, process)
	if err != nil {
		return 0, err
	}
	limit := incompleteScanLimit
	if first.isComplete {
		limit = len(first.messages) + maxSearched
	}
	// List the jobs before the second scan. A job from a long transaction looks overdue as soon as it commits. If it
	// committed after both scans and was then listed, it would count as gone.
	s := &Survey{Process: process.Name, Limit: limit, first: first}
	var actions []func()
	for _, participant := range participants {
		var missing []Job
		if participant.Overdue != nil {
			overdue := participant.Overdue(ctx, process.Name, first.began.Add(-arrivalGrace), limit)
			missing = slices.DeleteFunc(overdue, first.has)
		}
		if participant.Overdue == nil || len(missing) > 0 {
			actions = append(actions, func() { participant.Act(ctx, s, missing) })
		}
	}
	if len(actions) == 0 {
		return first.cooldown(), nil
	}
	wait.Sleep(ctx, Interval)
	s.second, err = r.scanProcess(ctx, process)
	if err != nil {
		return 0, err
	}
	for _, act := range actions {
		act()
	}
	return s.second.cooldown(), nil
}

// Verdict judges a job that Participant.Overdue has listed for this survey.
func (s *Survey) Verdict(job Job) Verdict {
	switch {
	case s.first.has(job) || s.second.has(job):
		return Present
	case s.wouldFind(job) && s.first.covers(job) && s.second.covers(job):
		return Gone
	}
	return Unknown
}

// wouldFind reports whether both scans are sure to have found a job if the job is at one of the scanned addresses.
func (s *Survey) wouldFind(job Job) bool { return s.first.wouldFind(job) && s.second.wouldFind(job) }

// IsSuspect reports whether a job has the verdict Unknown, but is probably lost. An operator should check such a job.
// There are two cases:
//
//   - The job is at none of the scanned addresses, but its record names another address.
//   - Much younger jobs have overtaken it, and nothing explains why it would still wait. For example, the job was due
//     at 12:00, and the oldest ready job at 12:06.
func (s *Survey) IsSuspect(job Job) bool {
	mayBeHidden := s.first.mayHideOlderJobs && s.second.mayHideOlderJobs
	isMuchOlder := s.OldestReadyDue().After(job.Due.Add(overtakenFor))
	isOvertaken := isMuchOlder && !mayBeHidden && !s.second.hasUnexplainedDelayed
	return s.Verdict(job) == Unknown && (s.wouldFind(job) || isOvertaken)
}

// GoneBefore replaces Verdict for a participant that lists no jobs, and compares due times in its store instead.
// The participant's jobs that were due before the result are gone. isOwn reports whether an id belongs to the participant.
// The result is the zero time if a scan was incomplete.
func (s *Survey) GoneBefore(isOwn func(id string) bool) time.Time {
	return earlier(s.first.goneBefore(isOwn), s.second.goneBefore(isOwn))
}

// OldestReadyDue estimates when the oldest ready job became due. A host may still hold an older job.
// The result is the start of the survey if no job was ready, and the zero time if there is no estimate.
func (s *Survey) OldestReadyDue() time.Time {
	return earlier(s.first.oldestReadyDue, s.second.oldestReadyDue)
}

// HadNoBacklog reports whether the workers had fetched every ready job during at least one of the scans.
func (s *Survey) HadNoBacklog() bool { return !s.first.hasBacklog || !s.second.hasBacklog }

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
