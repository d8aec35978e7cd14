package config

import (
	"cmp"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/selector"
	"github.com/goconsumer/consumer/transport"
)

// checkKeys reports the settings of ordering, order_by, retry_order and fair_by that a process cannot have.
func checkKeys(p transport.Process, t transport.Transport) {
	title := cmp.Or(t.Title, t.Name)
	ordering := core.Ordering(transport.Get[string](p, "ordering"))
	isFair := transport.Get[string](p, "fair_by") != ""
	hasOrderBy := transport.Get[string](p, "order_by") != ""
	retryOrder := core.RetryOrder(transport.Get[string](p, "retry_order"))
	isStrict := retryOrder == core.RetryStrict || retryOrder == core.RetryHold
	hasLevels := transport.Get[string](p, "priority") == string(core.PriorityLevels)
	switch {
	case isFair && !t.Traits.Keyed:
		p.Unsupportedf("fair_by", "is not supported on %s, which delivers in the order of arrival: "+
			"use a PostgreSQL or Redis transport, a concurrency_limit with by, or a process of its own for a busy tenant", title)
	case hasOrderBy && !t.Traits.Keyed:
		p.Unsupportedf("order_by", "is not supported on %s, where a message's place is fixed when it is published: "+
			"use a PostgreSQL or Redis transport, or on Kafka publish each job with its key", title)
	case hasOrderBy && ordering != core.OrderingKey:
		p.Errorf("order_by", "has no effect with ordering: %s: set ordering to key, or leave order_by out", ordering)
	case isFair && ordering != core.OrderingNone:
		p.Errorf("fair_by", "cannot be combined with an ordering, whose keys take turns already: remove one of them")
	case isStrict && ordering != core.OrderingKey && ordering != core.OrderingPartition:
		p.Errorf("retry_order", "cannot be %s with ordering: %s: set ordering to key, or leave retry_order out", retryOrder, ordering)
	case !t.Traits.Keyed:
		return
	case ordering == core.OrderingPartition || ordering == core.OrderingQueue:
		p.Unsupportedf("ordering", "cannot be %s on %s: use key, and give the jobs that belong together one meta.partitionKey", ordering, title)
	case ordering == core.OrderingKey && hasLevels:
		p.Errorf("priority", "cannot be levels with ordering: key, because an urgent job would overtake the earlier jobs of its key: remove one of them")
	}
}

// checkKeyBy checks a setting that core.Job.KeyBy reads.
func checkKeyBy(by string) error {
	for source := range selector.Sources(by) {
		_, err := rawjson.SplitPath(source.Text)
		if err != nil {
			return errors.New("must be type, or a path such as meta.tenantId or payload.tenant.id")
		}
	}
	return nil
}
