package outbox

import (
	"maps"
	"time"

	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// unknownProcesses records when a relay saw rows for processes that its config lacks. During a
// rolling deploy another host knows them. The age of a row alone does not show that none does,
// because all hosts may have been down.
type unknownProcesses map[string]time.Time

// toDrain returns the names that the target knows, and the others once per grace period.
func (r *Relay) toDrain(names []string, unknown unknownProcesses) (due []string) {
	now := time.Now()
	expired := func(_ string, since time.Time) bool { return now.Sub(since) >= r.opts.UnknownGrace }
	for _, name := range names {
		_, err := r.target.Route(name)
		since, seen := unknown[name]
		switch {
		case err == nil, seen && expired(name, since):
			due = append(due, name)
		case !seen:
			unknown[name] = now
			r.log.Warn("outbox.unknown_process", "process", sqldb.Text(name),
				"detail", "its rows are left for another host, and rejected after "+units.FormatDuration(r.opts.UnknownGrace))
		}
	}
	maps.DeleteFunc(unknown, expired)
	return due
}
