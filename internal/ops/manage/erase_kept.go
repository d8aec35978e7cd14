package manage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

func (e *erasure) noteHeld(process string) {
	e.NoteKept("a worker of %s still holds a message, which stays until its handler returns or another worker takes over", process)
}

func (e *erasure) noteRemoved(ref track.Ref) {
	e.processes[ref.Process] = true
	process := e.deps.Config().Process(ref.Process)
	if process != nil && process.CancelNotices && !ref.State.Finished() {
		e.NoteKept("the cancel notices of %s have the payloads until a worker has handled them", ref.Process)
	}
}

// kept describes the copies that stay, and the places that were not searched.
func (e *erasure) kept(ctx context.Context) []string {
	e.noteBrokers(ctx)
	notes := slices.Clone(e.Report.Kept)
	for _, place := range e.Report.Unsearched {
		notes = append(notes, "not searched: "+place)
	}
	return notes
}

func (e *erasure) noteBrokers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, ops.CountTimeout)
	defer cancel()
	for name, due := range e.undeletable {
		when := "as soon as it reaches them"
		if due.After(time.Now()) {
			when = "when they are due, the last at " + due.UTC().Format(time.RFC3339)
		}
		e.NoteKept("the waiting messages of %s stay at the broker until a worker drops them %s", name, when)
	}
	for name := range e.processes {
		queues, _ := e.deps.Queues.WithPrevious(ctx, name) // The erasure has reported an error.
		for _, queue := range queues {
			e.noteRetention(ctx, queue)
		}
	}
}

func (e *erasure) noteRetention(ctx context.Context, queue *config.Process) {
	driver, _ := e.deps.Connections.CurrentDriver(queue.Transport)
	retainer, retains := driver.(brokerops.Retainer)
	if !retains {
		return
	}
	text, err := retainer.DescribeRetention(ctx, e.deps.Binding(queue))
	if err != nil {
		text = fmt.Sprintf("the broker keeps the messages of %s until their retention ends, which cannot be read: %s", queue.Name, host.Masked(err))
	}
	e.NoteKept("%s", text)
}
