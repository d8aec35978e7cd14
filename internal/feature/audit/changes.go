package audit

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

func answerChange(kind host.ChangeKind) host.Answer {
	if kind != host.Erase {
		return host.Answer{} // The command or route records a change, because it knows the caller.
	}
	// The trail is evidence of who has done what, so no request may shorten it.
	return host.Answer{Search: func(_ context.Context, e *host.Erasure) error {
		e.NoteKept("the audit trail keeps ids, names and the sender of each signal for up to %d days", retention/(24*time.Hour))
		return nil
	}}
}
