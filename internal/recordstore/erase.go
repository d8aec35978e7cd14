package recordstore

import "github.com/goconsumer/consumer/internal/shared/jobrecord"

// IDSet is a set of job ids.
type IDSet map[string]bool

// EraseErrors deletes the error texts from the events of the jobs, and reports whether there were any.
func (ids IDSet) EraseErrors(events []jobrecord.Event) (changed bool) {
	for i := range events {
		if events[i].Error != "" && ids[events[i].JobID] {
			events[i].Error = ""
			changed = true
		}
	}
	return changed
}
