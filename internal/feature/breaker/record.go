package breaker

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/config"
)

// State says whether the jobs of a key may start.
type State string

// The states of a breaker.
const (
	Closed     State = "closed"     // all jobs start
	Open       State = "open"       // no job starts, except a probe
	Recovering State = "recovering" // more jobs start in each step
)

// Cause says what has put a breaker into its state.
type Cause string

// The causes of a state.
const (
	ByFailures   Cause = "failures"
	ByRetryAfter Cause = "retry_after"
	ByOperator   Cause = "operator"
)

const (
	// A recovery has recoverySteps steps, of which stepsPerInterval fit into a probe interval.
	recoverySteps, stepsPerInterval = 10, 5
	// keptFor is how long a breaker remembers failures that nothing has followed.
	keptFor = 10 * time.Minute
	// closedFor is how long the store keeps a closed record, so that all hosts see it.
	closedFor = time.Minute
	// rememberedProbes is the number of jobs whose failed probe makes them a later choice.
	rememberedProbes = 8
)

// instant is a time on the store's clock, in Unix milliseconds.
type instant int64

// never is the end of a pause without one. It is less than 292 years away, so that it fits a time.Duration.
const never instant = 9_000_000_000_000

func (t instant) add(d time.Duration) instant { return t + instant(d.Milliseconds()) }

func (t instant) time() time.Time { return time.UnixMilli(int64(t)).UTC() }

func (t instant) since(earlier instant) time.Duration {
	return time.Duration(t-earlier) * time.Millisecond
}

// record is the state of one key. Its methods are the state machine: they read no clock and return a
// changed copy. A missing record is the zero value, which is closed.
type record struct {
	State  State   `json:"state,omitempty"`
	Cause  Cause   `json:"cause,omitempty"`
	Detail string  `json:"detail,omitempty"` // the latest error, or an operator's note
	JobID  string  `json:"job_id,omitempty"` // the job that had the error in Detail
	Since  instant `json:"since,omitempty"`
	// Expires is when the record becomes the zero value again.
	Expires instant `json:"expires,omitempty"`

	// Failures counts the failures since the last success. The method failed decides which ones count.
	Failures int `json:"failures,omitempty"`
	// FailedDue is the latest due time of the first attempts that have failed.
	FailedDue instant `json:"failed_due,omitempty"`

	// ThrottledJob is the digest of the id of the latest job that was throttled since the last success.
	// It was told to wait until ThrottledUntil.
	ThrottledJob   string  `json:"throttled_job,omitempty"`
	ThrottledUntil instant `json:"throttled_until,omitempty"`

	ProbeAt instant `json:"probe_at,omitempty"`
	// Prober is the id of the board that owns the lease for the next or running probe.
	Prober     string   `json:"prober,omitempty"`
	LeaseEnd   instant  `json:"lease_end,omitempty"`
	FailedJobs []string `json:"failed_jobs,omitempty"` // digests of the ids of the latest probes
}

// failure is a run that has used an attempt.
type failure struct {
	started instant
	due     instant // see firstDue
	job     string  // the digest of the job's id
	jobID   string  // the id that operators see
	attempt int
	last    bool // the job has no attempt left
	text    string
}

// pause is a service's answer that a job must wait.
type pause struct {
	jobID string // the id that operators see
	until instant
	text  string
}

// at returns the record as it is at a later time.
func (r record) at(now instant) record {
	if now >= r.Expires {
		return record{}
	}
	return r
}

func (r record) restricts() bool { return r.State == Open || r.State == Recovering }

func (r record) counts() bool { return r.Failures > 0 || r.ThrottledJob != "" }

// probes reports whether the breaker is open and looks for the end of the outage by itself.
func (r record) probes() bool { return r.State == Open && r.Cause != ByOperator }

// heldClosed reports whether an operator has told the breaker to ignore failures.
func (r record) heldClosed() bool { return r.State == Closed && r.Cause == ByOperator }

// failed counts a failure, and opens the breaker after enough of them.
//
// Only a first attempt opens it, so the retries of a few bad jobs do not. Retries count once their
// job has died. Otherwise an outage would cost several dead letters where jobs run one after the other.
func (r record) failed(f failure, now instant, c config.CircuitBreaker) record {
	switch {
	case r.State == Open, r.heldClosed():
		return r
	case r.State == Recovering && f.started < r.Since: // the failure belongs to the outage that has ended
		return r
	case f.attempt == 1 && r.Failures+1 >= c.Failures:
		probeAt := now.add(c.ProbeInterval)
		return record{
			State: Open, Cause: ByFailures, Detail: f.text, JobID: f.jobID, Since: now, FailedDue: max(r.FailedDue, f.due),
			ProbeAt: probeAt, Expires: probeAt.add(keptFor),
		}
	case f.attempt == 1:
		r.Failures++
		r.FailedDue = max(r.FailedDue, f.due)
	case f.last:
		r.Failures += f.attempt - 1
	case !r.counts():
		return r
	}
	if r.State != Recovering {
		r.Expires = now.add(keptFor)
	}
	return r
}

// succeeded ends a run of failures or throttled jobs. It does not close the breaker: only a probe does.
func (r record) succeeded(now instant) record {
	if !r.counts() {
		return r
	}
	if !r.restricts() {
		return record{Expires: now.add(closedFor)}
	}
	r.ThrottledJob = ""
	r.ThrottledUntil = 0
	if r.State == Recovering {
		r.Failures = 0
		r.FailedDue = 0
	}
	return r
}

// held opens the breaker until a time that the service has named.
func (r record) held(p pause, now instant) record {
	switch {
	case r.heldClosed(), r.State == Open && (r.Cause == ByOperator || r.ProbeAt >= p.until):
		return r
	case r.State != Open:
		r = record{State: Open, Since: now}
	}
	r.Cause = ByRetryAfter
	r.JobID = p.jobID
	r.Detail = fmt.Sprintf("held until %s by job %q: %s", p.until.time().Format(time.RFC3339), p.jobID, p.text)
	r.ProbeAt = p.until
	r.Expires = p.until.add(keptFor)
	return r
}

// throttled notes a pause that may be meant for one job. If another job is still waiting out such a
// pause, it holds the key for as long as both have to wait.
func (r record) throttled(p pause, now instant) record {
	if r.Cause == ByOperator && r.State != Recovering {
		return r
	}
	job := digest(p.jobID)
	if r.ThrottledJob != job && r.ThrottledUntil > now {
		shared := p
		shared.until = min(p.until, r.ThrottledUntil)
		r = r.held(shared, now)
	}
	r.ThrottledJob = job
	r.ThrottledUntil = p.until
	if !r.restricts() {
		r.Expires = now.add(keptFor)
	}
	return r
}

// mayProbe reports whether a probe is due and nobody else has the lease.
func (r record) mayProbe(prober string, now instant) bool {
	return r.probes() && now >= r.ProbeAt && (r.Prober == prober || now >= r.LeaseEnd)
}

// leased takes or renews the lease for a probe, if it is free.
func (r record) leased(prober string, now instant, lease time.Duration) record {
	if r.mayProbe(prober, now) {
		r.Prober = prober
		r.LeaseEnd = now.add(lease)
		r.Expires = r.LeaseEnd.add(keptFor)
	}
	return r
}

// unleased lets another probe start at once.
func (r record) unleased(prober string) record {
	if r.Prober == prober {
		r.Prober = ""
		r.LeaseEnd = 0
	}
	return r
}

// probeFailed keeps the breaker open for another interval. opened is the Since that the probe saw.
func (r record) probeFailed(prober string, opened instant, f failure, now instant, c config.CircuitBreaker) record {
	if !r.probes() || r.Since != opened {
		return r
	}
	r = r.unleased(prober)
	r.Cause = ByFailures
	r.Detail = f.text
	r.JobID = f.jobID
	r.FailedDue = max(r.FailedDue, f.due)
	r.ProbeAt = max(r.ProbeAt, now.add(c.ProbeInterval))
	r.Expires = max(r.Expires, r.ProbeAt.add(keptFor))
	kept := r.FailedJobs[max(len(r.FailedJobs)-rememberedProbes+1, 0):]
	r.FailedJobs = append(slices.Clip(kept), f.job)
	return r
}

// probeSucceeded starts the recovery, unless the service has asked for a pause since the probe began.
func (r record) probeSucceeded(prober string, opened, now instant, c config.CircuitBreaker) record {
	switch {
	case !r.probes() || r.Since != opened:
		return r
	case r.Cause == ByRetryAfter && r.ProbeAt > now:
		return r.unleased(prober)
	}
	return recovering(r.Cause, now, c)
}

func recovering(cause Cause, now instant, c config.CircuitBreaker) record {
	return record{State: Recovering, Cause: cause, Since: now, Expires: now.add(recoverySteps * stepOf(c))}
}

func stepOf(c config.CircuitBreaker) time.Duration { return c.ProbeInterval / stepsPerInterval }

func sameRecord(a, b record) bool { return reflect.DeepEqual(a, b) }
