package builtin

import (
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// onReplyPipe handles a line on descriptor 4. The first message switches the worker to the
// protocol pipes.
func (w *worker) onReplyPipe(l *line) {
	if !w.usesPipes() {
		if l.tagged {
			w.switchToPipes(l)
		}
		return
	}
	w.noteMessage()
	if l.isReply() && !w.isAttached && w.hasOneCall() { // log the job's output while it is still the current job
		w.stdout.flush()
		w.stderr.flush()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onMessageLocked(l)
}

func (w *worker) switchToPipes(l *line) {
	<-w.started     // cmd.Start uses stdin until then
	w.stdin.close() // application code that reads it gets EOF
	w.mu.Lock()
	defer w.mu.Unlock()
	w.greetLocked(l)
	close(w.switched)
	if c := w.calls[0]; c != nil { // application code read the boot probe, so the job went to stdin too early
		w.endLocked(c, callEnd{kind: endUnread})
	}
	notify.Wake(w.changed)
}

// onStdout separates protocol messages from application output.
func (w *worker) onStdout(l *line) {
	if l.isReply() && !w.usesPipes() && w.hasOneCall() {
		w.stderr.flush()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.tagged && w.hello.Load() == nil {
		w.greetOnStdoutLocked(l)
	}
	isOutput := w.usesPipes() || (w.hello.Load() != nil && !l.tagged) || l.logsSuccess()
	if isOutput || !w.onMessageLocked(l) {
		w.logRawLocked(l, slog.LevelInfo, "stdout")
	}
}

func (w *worker) greetOnStdoutLocked(l *line) {
	w.greetLocked(l)
	notify.Wake(w.changed)
	c := w.calls[0]
	if c == nil || !w.isMultiplexed() {
		return
	}
	// A wrapper read the boot probe, so the job went out in protocol 1 and cannot be taken back.
	w.helloWasLate.Store(true)
	w.withdraw()
	w.terminate()
	w.endLocked(c, callEnd{kind: endUnread})
}

func (w *worker) greetLocked(l *line) {
	h := &hello{concurrency: 1, at: time.Now()}
	if l.protocol == 3 {
		h.attempts = max(l.attempts, 0)
		h.multiplexed = true
		h.cancels = l.cancels
		h.stopSignal = l.stopSignal && !w.isAttached
		h.offered = max(l.concurrency, 1)
		h.concurrency = min(h.offered, w.concurrency)
	}
	if w.isAttached {
		w.pid.Store(int64(l.pid))
		h.heartbeat = time.Duration(l.heartbeatMs) * time.Millisecond
		h.lease = time.Duration(l.leaseMs) * time.Millisecond
	}
	w.hello.Store(h)
}

func (w *worker) hasOneCall() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.calls) == 1
}

// onMessageLocked handles a message, and returns false for any other line.
func (w *worker) onMessageLocked(l *line) bool {
	if !w.isMultiplexed() {
		return w.onPlainMessageLocked(l)
	}
	c := w.calls[l.run]
	if l.hasOutput {
		w.logOutputLocked(l, c)
	}
	w.passOnRequests(l)
	// The worker must retire before its reply frees it for another job.
	if l.retires {
		w.retireLocked(l.retireReason)
	}
	if c != nil {
		c.report(l)
	}
	if l.request > 0 && l.isObject && !l.isReply() {
		w.answerRequestLocked(c, l)
	}
	if !l.isReply() {
		return true
	}
	switch {
	case c == nil || !l.isObject:
		w.ignoreReplyLocked(l, "reply once, with one line of JSON that has the call's run")
	case c.ctx.Err() != nil:
		w.endLocked(c, callEnd{kind: endInterrupted, result: c.resultOf(l)})
	default:
		w.endLocked(c, callEnd{kind: endReplied, result: c.resultOf(l)})
	}
	return true
}

// onPlainMessageLocked is onMessageLocked for protocols 1 and 2. It accepts a reply only if it
// names the current job.
func (w *worker) onPlainMessageLocked(l *line) bool {
	c := w.calls[0]
	named := c != nil && l.jobID == c.jobs[0].ID
	reported := c != nil && (named || l.jobID == "") && l.report(c.ctx)
	switch {
	case named && l.isObject && l.hasStatus:
		// In protocol 2, the libraries of 1.0.0-rc.1 send this instead of UNREGISTERED.
		if w.hello.Load() != nil && l.status == core.StatusFail && l.errorText == "the worker has no handler for job type "+c.jobs[0].Type {
			l.unregistered = true
		}
		w.endLocked(c, callEnd{kind: endReplied, result: c.resultOf(l)})
	case l.hasStatus:
		w.ignoreReplyLocked(l, "reply with one line of JSON that has the current job's jobId")
	}
	return reported || l.hasStatus || l.tagged
}

func (w *worker) retireLocked(reason string) {
	if w.retirement.Load() == nil {
		w.retiredEarly.Store(time.Since(w.hello.Load().at) < minWorkerLife)
	}
	if w.retirement.CompareAndSwap(nil, &reason) {
		w.logger.Info("worker.retired", "pid", w.pid.Load(), "reason", logText(reason), "jobs", w.jobs.Load())
		w.withdraw()
	}
}

// job returns the job that a message is about, or nil if it is about a whole bulk call.
func (c *call) job(l *line) *taskJob {
	switch {
	case len(c.jobs) == 1:
		return &c.jobs[0]
	case l.hasIndex && l.index >= 0 && l.index < len(c.jobs):
		return &c.jobs[l.index]
	}
	return nil
}

func (c *call) report(l *line) {
	if job := c.job(l); job != nil {
		l.report(job.ctx)
	} else {
		l.report(c.ctx)
	}
}

// resultOf passes on the values in a reply and returns the handler's result.
func (c *call) resultOf(l *line) error {
	if c.bulk && l.hasResults {
		var replies []json.RawMessage
		if err := json.Unmarshal(l.results, &replies); err != nil {
			return errors.New(`the worker's "results" are not a JSON array of less than 16 MiB`)
		}
		return resultsOf(c.jobs, replies, "worker")
	}
	if !l.hasStatus {
		return errors.New(`the worker replied to a single job with "results" instead of a status`)
	}
	if len(c.jobs) == 1 {
		l.reportResult(c.jobs[0].ctx)
	}
	if c.bulk && l.split {
		return jobrun.Split(l.outcome("worker"))
	}
	return c.endWith(l, l.outcome("worker"))
}
