package workflow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/errtext"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// publishTimeout is less than the lease in the scripts.
	publishTimeout = 10 * time.Second
	// publishWait is how long further releases wait for a publish, so that a broker that is down
	// does not stop the steps on other brokers.
	publishWait = time.Second
	// publishRetry is the pause after a failed publish.
	publishRetry = time.Second
	// confirmDelay is how long confirmations are collected for one store call.
	confirmDelay = 10 * time.Millisecond
)

// drive publishes the released steps and does the remaining work, until none is left or the store
// fails. Hosts take over the rest when its leases expire.
func (w *Workflows) drive(ctx context.Context, e effects) {
	for len(e.more) > 0 {
		if !w.publishAll(ctx, e.released, publishWait) {
			return
		}
		e, _ = w.change(ctx, advanceScript, e.more...) // after an error it is empty
	}
	w.publishAll(ctx, e.released, publishTimeout) // a command may exit next
}

// driveLater is drive in the background.
func (w *Workflows) driveLater(e effects) {
	if len(e.more) > 0 {
		w.spawn(func() { w.drive(w.ctx, e) })
		return
	}
	for process, steps := range e.released {
		w.spawn(func() { w.publish(process, steps) })
	}
}

// publishAll waits for the publishes up to limit. It reports false if the caller must stop.
func (w *Workflows) publishAll(ctx context.Context, released map[string][]leased, limit time.Duration) bool {
	done := make(chan struct{}, len(released))
	for process, steps := range released {
		if !w.spawn(func() { w.publish(process, steps); done <- struct{}{} }) {
			return false
		}
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for range released {
		select {
		case <-done:
		case <-limited.Done():
		}
	}
	return ctx.Err() == nil
}

// publish sends steps to their broker and ends their leases.
func (w *Workflows) publish(process string, steps []leased) {
	var jobs []core.Outgoing
	var entries, confirmed, failed []string
	var refused []event
	for _, step := range steps {
		if out, err := step.outgoing(); err != nil {
			refused = append(refused, step.refusal(err))
		} else {
			jobs, entries = append(jobs, out), append(entries, step.entry)
		}
	}
	ctx, cancel := context.WithTimeout(w.ctx, publishTimeout)
	errs := w.service.Publish(ctx, process, jobs)
	cancel()
	var cause error
	for i, entry := range entries {
		switch {
		case errs == nil || errs[i] == nil:
			confirmed = append(confirmed, entry)
		case errors.Is(errs[i], core.ErrTooLarge), errors.Is(errs[i], host.ErrInvalid):
			refused = append(refused, leased{entry: entry}.refusal(errs[i]))
		default:
			if failed = append(failed, entry); !errors.Is(errs[i], core.ErrNotSent) {
				cause = cmp.Or(cause, errs[i])
			}
		}
	}
	w.notePublish(process, cause)
	// After an error of these calls, the leases expire and the steps are published again.
	w.confirmSoon(process, confirmed)
	w.confirm(process, micros(publishRetry), failed)
	_ = w.record(w.ctx, refused)
}

// confirmSoon collects confirmations, which saves a call for each step of a chain.
func (w *Workflows) confirmSoon(process string, entries []string) {
	flush := func() {
		w.mu.Lock()
		all := w.confirmed[process]
		delete(w.confirmed, process)
		w.mu.Unlock()
		w.confirm(process, "", all)
	}
	w.mu.Lock()
	earlier, scheduled := w.confirmed[process]
	w.confirmed[process] = append(earlier, entries...)
	w.mu.Unlock()
	if !scheduled && !w.spawn(func() { time.Sleep(confirmDelay); flush() }) {
		flush()
	}
}

func (w *Workflows) confirm(process, delay string, entries []string) {
	for part := range slices.Chunk(entries, 4*callSteps) {
		_, _ = w.call(w.ctx, confirmScript, append([]string{process, delay}, part...)...)
	}
}

// notePublish logs the first of a series of failures.
func (w *Workflows) notePublish(process string, cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cause == nil {
		delete(w.failedAt, process)
		return
	}
	if _, logged := w.failedAt[process]; !logged && !errors.Is(cause, host.ErrUnknownProcess) {
		w.service.Logger().Warn("workflow.publish_failed", "process", process, "error", host.Masked(cause))
	}
	w.failedAt[process] = time.Now()
}

func (l leased) parts() (r ref, revision string) {
	var rest string
	r.run, rest, _ = strings.Cut(l.entry, " ")
	r.index, revision, _ = strings.Cut(rest, " ")
	return r, revision
}

// outgoing builds the job. A repeated release has the same publishId, so tracking sees one publish.
func (l leased) outgoing() (core.Outgoing, error) {
	r, revision := l.parts()
	delay, envelope, _ := strings.Cut(l.job, " ")
	job, err := core.Decode([]byte(envelope))
	if err != nil {
		return core.Outgoing{}, err
	}
	now := time.Now()
	job.ID, job.CreatedAt = r.jobID(), now.Unix()
	if deadline, set := job.Meta.Deadline(); set && revision != "1" && !now.Before(deadline) { // as for a replay
		job.Meta.Delete("deadline")
	}
	wait, _ := strconv.ParseInt(delay, 10, 64) // written by prepare
	return core.Outgoing{Job: job, Delay: time.Duration(wait) * time.Microsecond},
		cmp.Or(job.Meta.Set(revisionMember, []byte(revision)), job.Meta.Set("publishId", []byte(`"`+revision+`"`)))
}

// refusal fails a step that can never be published.
func (l leased) refusal(cause error) event {
	r, revision := l.parts()
	return event{r, revision, "F", attempt{ended: time.Now(), reason: "not_published", err: errtext.Cut(host.Masked(cause), maxErrorBytes)}.String(), ""}
}
