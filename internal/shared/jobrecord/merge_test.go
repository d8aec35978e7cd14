package jobrecord

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

var (
	noon  = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	rules = Rules{Default: time.Hour}
)

// entryAfter returns the entry of a job whose first run has ended as change describes.
func entryAfter(change func(*Update)) *Entry {
	job := &core.Job{ID: "j", Type: "t", Attempt: 1}
	SetRevision(job, noon.UnixMicro())
	u := &Update{Subject: Subject{Job: job, Process: "p", Step: 1, RunID: 1}, At: noon, Ran: true}
	u.Identity, _ = IdentityOf(job)
	u.Attempt = Attempt{Number: 1, Version: 1, StartedAt: noon, FinishedAt: noon.Add(time.Second)}
	change(u)
	entry, _ := Read("j", Encoded(nil), 0) // An unknown id has nothing to decode.
	rules.Apply(entry, u, noon)
	return entry
}

func TestAFailureThatUsesNoAttemptHasItsTime(t *testing.T) {
	t.Parallel()
	for hasFailed, want := range map[bool]time.Time{true: noon.Add(time.Second), false: {}} {
		entry := entryAfter(func(u *Update) {
			u.Attempt.Outcome = core.OutcomeDeferred
			u.Failed = hasFailed
		})
		wantEqual(t, "time of the failure", entry.Records[0].FailedAt, want)
	}
}

func TestEraseKeepsOnlyTheErrorOfACancellation(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]string{jobrun.ReasonCancelled: "the error", "expired": ""} {
		e := entryAfter(func(u *Update) {
			u.Attempt.Outcome = core.OutcomeDiscarded
			u.Attempt.Error = "the error"
			u.Reason = reason
		}).Records[0]
		e.Erase(noon)
		wantEqual(t, "error", e.Error, want)
	}
}
