package warn

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// Patience is how long a call that has worked may fail before that is worth a warning. Replacing a connection
	// or a login takes less.
	Patience = 5 * time.Second
	// Reminder is the time between two lines about an outage that goes on.
	Reminder = time.Minute
)

// maxNews is the most beginnings and new causes that are logged within Reminder. It bounds the log of a server that
// comes and goes.
const maxNews = 3

var discard = slog.New(slog.DiscardHandler)

// Outage limits the log of a call that keeps failing to the first failure, a count after each Reminder, and the end.
// Its methods return the logger for the caller's line, which discards a line that is not due.
//
// If the call has worked before, its failures are logged at info level until they have lasted for Patience.
//
// The zero value is ready. It is safe for concurrent use.
type Outage struct {
	mu sync.Mutex
	// count is the number of failures since the outage began. It is 0 between outages.
	count             int
	beganAt, failedAt time.Time
	hasWorked         bool // The latest call has succeeded.
	// warnAt is when failures become warnings. It is zero once they have.
	warnAt time.Time
	// causes has those that were logged in this outage.
	causes []string
	// loggedAt has the times of the latest lines about failures, the newest first.
	loggedAt [maxNews]time.Time
}

// Failed counts a failure.
func (o *Outage) Failed(logger *slog.Logger) *slog.Logger { return o.FailedWith("", logger) }

// FailedWith is Failed that also logs each new cause at once. The cause is the part of an error's text after the last colon.
func (o *Outage) FailedWith(errorText string, logger *slog.Logger) *slog.Logger {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	o.countLocked(now)
	becomesWarning := !o.warnAt.IsZero() && !now.Before(o.warnAt)
	cause := errorText[strings.LastIndexByte(errorText, ':')+1:]
	isNews := len(o.causes) < maxNews && !slices.Contains(o.causes, cause)
	hasRoom := isNews && now.Sub(o.loggedAt[maxNews-1]) >= Reminder
	if !becomesWarning && !hasRoom && now.Sub(o.loggedAt[0]) < Reminder {
		return discard
	}
	if isNews {
		o.causes = append(o.causes, cause)
	}
	copy(o.loggedAt[1:], o.loggedAt[:])
	o.loggedAt[0] = now
	if becomesWarning {
		o.warnAt = time.Time{}
	}
	if !o.warnAt.IsZero() {
		logger = slog.New(infoHandler{logger.Handler()})
	}
	if o.count == 1 {
		return logger
	}
	return o.withCountLocked(logger)
}

func (o *Outage) countLocked(now time.Time) {
	gap := now.Sub(o.failedAt)
	if o.hasWorked && gap > Patience { // Otherwise a server that comes and goes would never be worth a warning.
		o.warnAt = now.Add(Patience)
	}
	if o.count == 0 || gap > 2*Reminder { // Some callers never learn of the end.
		o.count = 0
		o.beganAt = now
		o.causes = nil
	}
	o.count++
	o.failedAt = now
	o.hasWorked = false
}

// Ended notes a success. A line is due if that ends an outage which was logged.
func (o *Outage) Ended(logger *slog.Logger) *slog.Logger { return o.end(logger, discard) }

// Succeeded is Ended for a line that is also due if there was no outage.
func (o *Outage) Succeeded(logger *slog.Logger) *slog.Logger { return o.end(logger, logger) }

func (o *Outage) end(logger, withoutOutage *slog.Logger) *slog.Logger {
	o.mu.Lock()
	defer o.mu.Unlock()
	ending := withoutOutage
	if len(o.causes) > 0 {
		ending = o.withCountLocked(logger)
	}
	o.count = 0
	o.causes = nil
	o.hasWorked = true
	return ending
}

func (o *Outage) withCountLocked(logger *slog.Logger) *slog.Logger {
	return logger.With("count", o.count, "duration_ms", time.Since(o.beganAt).Milliseconds())
}
