package builtin

import (
	"bytes"
	"context"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// task is the jobs of one call: a single job, or those of a bulk call.
type task struct {
	jobs []taskJob
	bulk bool
	// precedence is that of the process; see WithPrecedence.
	precedence int
	// replaced is closed once a reload has replaced the workers of its release.
	replaced <-chan struct{}
}

// taskJob is a job with the context that takes its reports.
type taskJob struct {
	*core.Job
	ctx          context.Context
	attemptLimit int // 0 if unknown
}

func newTaskJob(ctx context.Context, job *core.Job) taskJob {
	return taskJob{Job: job, ctx: ctx, attemptLimit: jobrun.AttemptLimit(ctx, job.Type, job.MaxAttempts)}
}

// describeJobs adds the outcomes of their needed steps to the jobs of a bulk call.
func describeJobs(jobs []core.BulkJob[[]byte]) ([]taskJob, error) {
	described := make([]taskJob, len(jobs))
	for i, job := range jobs {
		own, err := describe(job.Context(), job.Job)
		if err != nil && job.Context().Err() != nil { // this job is cancelled, but the others go on
			own = job.Job
		} else if err != nil {
			return nil, jobrun.Split(err)
		}
		described[i] = newTaskJob(job.Context(), own)
	}
	return described, nil
}

func (t task) hasLastAttempt() bool {
	return slices.ContainsFunc(t.jobs, func(j taskJob) bool { return j.attemptLimit > 0 && j.Attempt >= j.attemptLimit })
}

func (t task) hasRetry() bool {
	return slices.ContainsFunc(t.jobs, func(j taskJob) bool { return j.Attempt > 1 })
}

// withAttemptLimits returns a task whose envelopes have the limit that applies, which the retry
// policy may have lowered.
func (t task) withAttemptLimits() task {
	if !slices.ContainsFunc(t.jobs, func(j taskJob) bool { return j.attemptLimit != j.MaxAttempts }) {
		return t
	}
	t.jobs = slices.Clone(t.jobs)
	for i, job := range t.jobs {
		lowered := *job.Job
		lowered.MaxAttempts = job.attemptLimit
		t.jobs[i].Job = &lowered
	}
	return t
}

// appendJSON appends the envelope, or for a bulk call an array of envelopes.
func (t task) appendJSON(text []byte) []byte {
	if !t.bulk {
		return t.jobs[0].As(core.FormatJob).Append(text)
	}
	text = append(slices.Grow(text, t.usualSize()), '[')
	for i, job := range t.jobs {
		if i > 0 {
			text = append(text, ',')
		}
		text = job.As(core.FormatJob).Append(text)
	}
	return append(text, ']')
}

// usualSize estimates the size of the jobs' JSON, so that a large call is not copied as it grows.
func (t task) usualSize() (size int) {
	// room is the size of a usual envelope without its payload.
	const room = 224
	return slicex.Sum(t.jobs, func(job taskJob) int { return len(job.Payload) + room })
}

// lineBreaks are the characters at which line readers split, with their JSON equivalents.
// CR and LF occur only between tokens, and the others only inside strings.
var lineBreaks = [...][2]string{{"\n", " "}, {"\r", " "}, {"\u0085", `\u0085`}, {"\u2028", `\u2028`}, {"\u2029", `\u2029`}}

// line encodes the task for a worker. Protocols 1 and 2 have a bare envelope, which run 0 selects.
func (t task) line(run int64) []byte {
	text := make([]byte, 0, t.usualSize()+len(`{"run":1000000000,"jobs":}`))
	if run == 0 {
		text = t.appendJSON(text)
	} else {
		member := `,"job":`
		if t.bulk {
			member = `,"jobs":`
		}
		text = strconv.AppendInt(append(text, `{"run":`...), run, 10)
		text = append(t.withAttemptLimits().appendJSON(append(text, member...)), '}')
	}
	return asLine(text)
}

// asLine turns JSON into one line.
func asLine(text []byte) []byte {
	for _, pair := range lineBreaks {
		if bytes.Contains(text, []byte(pair[0])) {
			text = bytes.ReplaceAll(text, []byte(pair[0]), []byte(pair[1]))
		}
	}
	return append(text, '\n')
}
