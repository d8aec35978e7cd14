package outcome

import (
	"context"

	"github.com/goconsumer/consumer/internal/host"
)

func answerChange(kind host.ChangeKind) host.Answer {
	if kind != host.Erase {
		return host.Answer{} // It counts past runs.
	}
	return host.Answer{Search: func(_ context.Context, e *host.Erasure) error {
		e.NoteKept("status keeps the cause of a failure for 15 minutes after the job's death, or an hour after its retry was due")
		return nil
	}}
}
