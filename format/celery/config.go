package celery

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// Format returns format: celery for config files.
func Format() format.Format {
	section := schema.Key{Name: "celery", Optional: true, Doc: "Options of format: celery. The command `celery consumer` takes them from the application.", Keys: []schema.Key{
		{Name: "worker", Type: schema.Bool(), Default: false, Doc: "The handler is the worker of `celery consumer`, so Celery itself runs chains, other serializers, expiry and time limits."},
		{Name: "priority_steps", List: schema.Int(0, 255), Doc: "Celery's option of that name on Redis. The default is [0, 3, 6, 9]."},
		{Name: "sep", Type: schema.NonEmpty(), Doc: "Celery's option of that name on Redis: the text between a queue's name and a priority step."},
	}}
	return format.Format{Name: "celery", Keys: []schema.Key{section}, Configure: configure}
}

func configure(p transport.Process) core.Decoder {
	lists := defaultLists()
	steps := transport.List[int](p, "celery.priority_steps")
	if steps != nil {
		lists.steps = steps
	}
	separator := transport.Get[string](p, "celery.sep")
	if separator != "" {
		lists.separator = separator
	}
	if transport.Get[bool](p, "celery.worker") {
		refuseStrictOrder(p)
		return workerDecoder{lists}
	}
	return decoder{lists}
}

func refuseStrictOrder(p transport.Process) {
	order := core.RetryOrder(transport.Get[string](p, "retry_order"))
	isOrdered := transport.Get[string](p, "ordering") == string(core.OrderingKey)
	isStrictByDefault := order == "" && isOrdered && !slices.Contains(transport.List[string](p, "accept"), "order")
	if order == core.RetryStrict || order == keyqueue.RetryHold || isStrictByDefault {
		p.Unsupportedf("retry_order", "cannot be strict with Celery's worker, whose retry() sends a new message behind the later tasks of its key: "+
			"set it to relaxed, and repeat a call that must keep its place inside the task")
	}
}
