package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

const (
	maxKueBatch = 1000
	// kueIDTimeout limits the reading of numeric ids after a publish.
	kueIDTimeout = 3 * time.Second
)

// kueOptions are nested under "options" in Kue, and flat in Vert.x Kue.
type kueOptions struct {
	Priority         priority        `json:"priority"`
	Delay            int64           `json:"delay"`
	TTL              int64           `json:"ttl"`
	Backoff          json.RawMessage `json:"backoff"`
	RemoveOnComplete bool            `json:"removeOnComplete"`
}

type kueNewJob struct {
	kueOptions
	Type        string          `json:"type"`
	Data        json.RawMessage `json:"data"`
	MaxAttempts int             `json:"max_attempts"`
	Options     struct {
		kueOptions
		Attempts int `json:"attempts"`
	} `json:"options"`
}

type kueCreated struct {
	kueMessage
	ID          any    `json:"id"` // the numeric id, or the jobId if the tracking store has none
	JobID       string `json:"job_id"`
	MaxAttempts int    `json:"max_attempts,omitempty"`
}

// kueCreate publishes one job or an array of jobs. It checks all before it publishes any.
func (pub *publisher) kueCreate(r *http.Request) (any, error) {
	requests, isArray, err := readKueJobs(r.Body)
	if err != nil {
		return nil, err
	}
	batch := make([]publication, len(requests))
	for i, request := range requests {
		process, err := pub.confiner.ownDestination(grantOf(r.Context()), r.URL.Query().Get("process"), request.Type)
		if err == nil {
			batch[i], err = pub.prepare(grantOf(r.Context()), request.newJob(process))
		}
		if err != nil {
			return nil, fmt.Errorf("job %d: %w", i+1, err)
		}
	}
	for i, p := range batch {
		if err := pub.publish(r.Context(), p); err != nil {
			return nil, fmt.Errorf("stopped after %d of %d jobs: %w", i, len(batch), err)
		}
		audit.From(r.Context()).Count(i + 1)
	}
	created := pub.kueIDs(r.Context(), batch)
	if isArray {
		return created, nil
	}
	return created[0], nil
}

// kueIDs never fails: the jobs are published, and an error would make the client repeat them.
func (pub *publisher) kueIDs(ctx context.Context, batch []publication) []kueCreated {
	ctx, cancel := context.WithTimeout(ctx, kueIDTimeout)
	defer cancel()
	jobs, disabled := manage.JobsOf(pub.service.ForManage())
	created := make([]kueCreated, len(batch))
	for i, p := range batch {
		created[i] = kueCreated{kueMessage{"job created"}, p.Job.ID, p.Job.ID, p.attemptLimit}
		if disabled != nil {
			continue
		}
		if job, err := jobs.In(p.process).Get(ctx, p.Job.ID); err == nil {
			created[i].ID = job.Seq
		}
	}
	return created
}

func readKueJobs(body io.Reader) (jobs []kueNewJob, isArray bool, err error) {
	data, err := io.ReadAll(body)
	items := []json.RawMessage{data}
	isArray = bytes.HasPrefix(bytes.TrimSpace(data), []byte("["))
	if isArray && err == nil {
		items = nil
		err = unmarshalBody(data, &items)
	}
	if len(items) > maxKueBatch {
		return nil, false, badRequest("the array holds %d jobs; the limit is %d", len(items), maxKueBatch)
	}
	jobs = make([]kueNewJob, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		err = unmarshalBody(items[i], &jobs[i])
	}
	if err != nil {
		return nil, false, badRequest("read the job: %s", err)
	}
	return jobs, isArray, nil
}

func (k kueNewJob) newJob(process string) newJob {
	nested := k.Options
	job := newJob{
		Process: process, Type: k.Type, Payload: k.Data, Meta: map[string]json.RawMessage{},
		Priority: cmp.Or(nested.Priority, k.Priority), DelayMS: cmp.Or(nested.Delay, k.Delay), MaxAttempts: cmp.Or(nested.Attempts, k.MaxAttempts),
	}
	if ttl := cmp.Or(nested.TTL, k.TTL); ttl != 0 {
		job.Meta["timeoutMs"] = fmt.Append(nil, ttl)
	}
	if nested.RemoveOnComplete || k.RemoveOnComplete {
		job.Meta["removeOnComplete"] = []byte("true")
	}
	if backoff := cmp.Or(string(nested.Backoff), string(k.Backoff), "null"); backoff != "null" && backoff != "false" {
		job.Meta["backoff"] = kueBackoff(backoff, job.DelayMS)
	}
	return job
}

// kueBackoff fills in Kue's defaults: a fixed backoff, and the job's own delay. An invalid
// value is returned unchanged, and is rejected with the rest of the meta.
func kueBackoff(given string, delayMS int64) json.RawMessage {
	backoff := map[string]any{"type": "fixed", "delay": delayMS}
	if given != "true" && json.Unmarshal([]byte(given), &backoff) != nil {
		return []byte(given)
	}
	if backoff["type"] == "exponential" {
		backoff["formula"] = "kue"
	}
	filled, _ := json.Marshal(backoff) // it holds only decoded JSON
	return filled
}
