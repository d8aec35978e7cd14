package consumer

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// DeadLetterConfig says where a queue keeps its dead letters, and how many. By default its
// own broker keeps all of them. See also [WithSQLDeadLetters].
type DeadLetterConfig struct {
	// MaxLen is the capacity of a Redis list. While it is full, failed jobs stay at the broker.
	MaxLen int64
	// DropOldest makes room in a full list instead.
	DropOldest bool
	// Redis keeps the dead letters in a list on this driver's server. The driver stays yours.
	Redis core.Driver
	// Prefix starts the name of that list. The default is "job:dead:".
	Prefix string
	// LogOnly logs failed jobs and keeps none.
	LogOnly bool
}

// deadLetterTransport names the driver in DeadLetterConfig.Redis of a queue.
func deadLetterTransport(queue string) string { return "(dead letters of " + queue + ")" }

func (d DeadLetterConfig) spec(queue string) processes.DeadLetter {
	spec := processes.DefaultSpec().DeadLetter
	spec.MaxLen = d.MaxLen
	spec.Prefix = cmp.Or(d.Prefix, spec.Prefix)
	if d.DropOldest {
		spec.OnFull = core.OnFullDropOldest
	}
	switch {
	case d.LogOnly:
		spec.Driver = supervision.DeadLogOnly
	case d.Redis != nil:
		spec.Driver = supervision.DeadRedisList
		spec.Transport = deadLetterTransport(queue)
	}
	return spec
}

func (d DeadLetterConfig) validate() error {
	_, isRedis := d.Redis.(brokerops.DeadLetterHost)
	switch {
	case d.LogOnly && d != (DeadLetterConfig{LogOnly: true}):
		return errors.New("DeadLetter.LogOnly keeps nothing, so the other DeadLetter fields must be empty")
	case d.DropOldest && d.MaxLen == 0:
		return errors.New("DeadLetter.DropOldest requires DeadLetter.MaxLen")
	case d.Redis != nil && !isRedis:
		return fmt.Errorf("DeadLetter.Redis must be a Redis driver, not %T", d.Redis)
	case d.Redis == nil && d.Prefix != "":
		return errors.New("DeadLetter.Prefix requires DeadLetter.Redis; for a queue on Redis, set redis.Options.DeadPrefix")
	}
	return nil
}
