package addresses

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/config"
)

// isUndeclared reports whether a program without a config file has taken a name for that of a queue.
func (b *Book) isUndeclared(p *config.Process) bool {
	cfg := b.Config()
	return cfg.Path == "" && cfg.Process(p.Name) == nil
}

// warnIfProcessName warns a program that publishes to a queue with the name of a process, whose hosts read another queue.
// It cannot refuse, because a worker for this queue may be deployed next.
func (b *Book) warnIfProcessName(p *config.Process) {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	stored, _ := b.read(ctx, p.Name) // After an error, the name is the only evidence.
	evidence := ""
	if config.IsNameFromInit(p.Name) {
		evidence = "consumer init gives this name to a process, whose queue has another name"
	}
	for _, known := range stored {
		e := known.Value
		if e.ByHost && e.Address.Queue == p.Queue {
			return
		}
		if e.ByHost {
			evidence = fmt.Sprintf("the process of this name reads the queue %q", e.Address.Queue)
		}
	}
	if evidence != "" {
		b.Logger().Warn("publish.queue_unread", "queue", p.Queue,
			"detail", "no worker is known to read this queue, so its jobs may never run: "+evidence,
			"fix", "to publish to a process of a config file, use consumer.LoadClient instead of NewClient")
	}
}
