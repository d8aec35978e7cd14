package rest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/tracking"
)

// kueState translates a state. In Kue, failed is final and a job that awaits a retry is delayed.
func kueState(state tracking.State) tracking.State {
	switch state {
	case tracking.StateDead:
		return tracking.StateFailed
	case tracking.StateFailed:
		return tracking.StateDelayed
	}
	return state
}

// parseStateName is tracking.ParseState without the labels. Kue's failed means dead, so retrying must
// not stand for it.
func parseStateName(name string) (tracking.State, error) {
	state := tracking.State(strings.ToLower(name))
	if !slices.Contains(tracking.States(), state) {
		return "", fmt.Errorf("%w: state %q is not one of %v", tracking.ErrInvalid, name, tracking.States())
	}
	return state, nil
}

// parseKueState returns the states that a Kue state stands for.
func parseKueState(name string) ([]tracking.State, error) {
	state, err := parseStateName(name)
	switch state {
	case tracking.StateFailed:
		return []tracking.State{tracking.StateDead}, nil
	case tracking.StateDelayed:
		return []tracking.State{tracking.StateDelayed, tracking.StateFailed}, nil
	}
	return []tracking.State{state}, err
}

// kueJob is a job with the keys of Vert.x Kue. Times and durations are in milliseconds.
type kueJob struct {
	ID               int64           `json:"id"`
	JobID            string          `json:"job_id"`
	Process          string          `json:"process"`
	Type             string          `json:"type"`
	Data             json.RawMessage `json:"data"`
	Priority         string          `json:"priority"`
	Progress         int             `json:"progress"`
	ProgressData     json.RawMessage `json:"progress_data,omitempty"`
	State            string          `json:"state"`
	Attempts         int             `json:"attempts"`
	MaxAttempts      int             `json:"max_attempts"`
	Backoff          json.RawMessage `json:"backoff,omitempty"`
	TTL              json.RawMessage `json:"ttl,omitempty"`
	RemoveOnComplete bool            `json:"removeOnComplete"`
	Delay            int64           `json:"delay"`
	CreatedAt        int64           `json:"created_at"`
	PromoteAt        int64           `json:"promote_at"`
	UpdatedAt        int64           `json:"updated_at"`
	FailedAt         int64           `json:"failed_at"`
	StartedAt        int64           `json:"started_at"`
	Duration         int64           `json:"duration"`
	Result           json.RawMessage `json:"result"`
	Error            string          `json:"error,omitempty"`
}

func newKueJob(job tracking.Job) kueJob {
	meta := rawjson.MemberMap(job.Meta)
	k := kueJob{
		ID: job.Seq, JobID: job.ID, Process: job.Process, Type: job.Type, Data: job.Payload,
		Priority: strings.ToUpper(job.Priority.String()), State: strings.ToUpper(string(kueState(job.State))),
		Progress: job.Progress.Percent, ProgressData: job.Progress.Data, Attempts: job.Attempt, MaxAttempts: job.MaxAttempts,
		Backoff: meta["backoff"], TTL: meta["timeoutMs"], RemoveOnComplete: string(meta["removeOnComplete"]) == "true",
		CreatedAt: unixMS(job.CreatedAt), UpdatedAt: unixMS(job.UpdatedAt), FailedAt: unixMS(job.FailedAt), StartedAt: unixMS(job.StartedAt),
		Result: job.Result, Error: job.Error,
	}
	k.PromoteAt = max(unixMS(job.RunAt), k.CreatedAt)
	k.Delay = max(k.PromoteAt-max(k.CreatedAt, k.FailedAt), 0)
	if n := len(job.Attempts); n > 0 {
		k.Duration = job.Attempts[n-1].Duration().Milliseconds()
	}
	return k
}

// unixMS returns 0 for the zero time.
func unixMS(t time.Time) int64 { return max(t.UnixMilli(), 0) }
