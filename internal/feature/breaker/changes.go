package breaker

import (
	"context"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

func (b *Breakers) answerChange(kind host.ChangeKind) host.Answer {
	if kind != host.Erase {
		return host.Answer{} // A breaker belongs to a key, and any job of that key can be its probe.
	}
	return host.Answer{Search: b.noteKept}
}

func (b *Breakers) noteKept(_ context.Context, e *host.Erasure) error {
	for _, process := range b.Config().Processes {
		if process.CircuitBreaker != (config.CircuitBreaker{}) {
			e.NoteKept("an open circuit breaker keeps its key and its last error until it closes")
		}
	}
	return nil
}
