package core

import (
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// optionEventInterval is the time between two eventkind.OptionIgnored with one cause.
const optionEventInterval = time.Minute

// mistake is a reason why a job does not run as its publisher or its process has asked. Its texts contain
// nothing from the job.
type mistake struct {
	cause, remedy string
	// needsOperator is set if no program can have meant it. Other mistakes are only logged.
	needsOperator bool
}

const deadlineRemedy = "write a Unix time without quotes, or ISO 8601 with a zone as in 2030-01-02T15:04:05Z"

var (
	unreadableDeadline = &mistake{cause: "meta.deadline is neither a number nor a time with a zone, so the job never expires", remedy: deadlineRemedy, needsOperator: true}
	relativeDeadline   = &mistake{cause: "meta.deadline is too small for a Unix time, so the job expires at once", remedy: deadlineRemedy, needsOperator: true}
	unreadableTimeout  = &mistake{cause: "meta.timeoutMs is not a positive number, so handler_timeout applies", remedy: "write the milliseconds without quotes"}
	unreadableBackoff  = &mistake{cause: "meta.backoff cannot be read, so the process's delays apply", remedy: `write it as {"type":"fixed","delay":1000}`}
	unreadablePriority = &mistake{cause: "meta.priority names no level, so it counts as normal", remedy: "write critical, high, medium, normal or low"}
	unreadableKey      = &mistake{cause: "meta.partitionKey is neither a string nor a number, so the job has no order", remedy: "write one of those"}
	unreadableMeta     = &mistake{cause: "meta is not an object, so its options are ignored", remedy: "do not encode it as a string"}
	unreadableID       = &mistake{cause: "jobId is not a string, so the job gets another id", remedy: "write it in quotes"}
	cappedAttempts     = &mistake{cause: "maxAttempts exceeds the process's limit, so this is the job's last attempt", remedy: "raise retry.max_attempts, or in Go QueueConfig.Retry.MaxAttempts"}
)

// optionWatch reports the options of jobs that would otherwise fail in silence. The fetcher's goroutine owns it.
type optionWatch struct {
	settings  *settings
	events    *emitter
	keys      []*keyWatch
	emittedAt map[*mistake]time.Time
}

func newOptionWatch(s *settings, events *emitter) *optionWatch {
	return &optionWatch{settings: s, events: events, keys: newKeyWatches(s), emittedAt: map[*mistake]time.Time{}}
}

// see takes a decoded job.
func (w *optionWatch) see(t *task) {
	job := t.job
	if job.Meta.known.mistake != nil {
		w.report("option.ignored", t, job.Meta.known.mistake)
	}
	limit := w.settings.policy.MaxAttempts(job.Type)
	if job.MaxAttempts > limit && job.Attempt >= limit {
		w.report("option.ignored", t, cappedAttempts)
	}
}

// seeKeys takes the jobs of a fetched batch that will run.
func (w *optionWatch) seeKeys(tasks []*task) {
	for _, keys := range w.keys {
		keys.see(w, tasks)
	}
}

func (w *optionWatch) report(event string, t *task, m *mistake, attributes ...any) {
	if time.Since(w.emittedAt[m]) < optionEventInterval {
		return
	}
	w.emittedAt[m] = time.Now()
	w.settings.warnings.Warn(event, m.cause+": "+m.remedy, append(attributes, "jobId", t.job.ID, "jobType", t.job.Type)...)
	if m.needsOperator {
		w.events.emitTask(eventkind.OptionIgnored, t, func(ev *Event) {
			ev.Cause = m.cause
			ev.Reason = m.remedy
		})
	}
}
