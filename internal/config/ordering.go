package config

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/selector"
	"github.com/goconsumer/consumer/internal/engineapi/orderrules"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport"
)

// checkKeys reports the settings of ordering, order_by, retry_order and fair_by that a process cannot have.
func checkKeys(p transport.Process, t transport.Transport) {
	title := cmp.Or(t.Title, t.Name)
	ordering := core.Ordering(transport.Get[string](p, "ordering"))
	settings := orderrules.Settings{
		Ordering: string(ordering), HasFairBy: transport.Get[string](p, "fair_by") != "", HasOrderBy: transport.Get[string](p, "order_by") != "",
		HasPriorities: transport.Get[string](p, "priority") == string(core.PriorityLevels), IsKeyed: t.Traits.Keyed,
	}
	if retries := core.RetryOrder(transport.Get[string](p, "retry_order")); retries == core.RetryStrict || retries == keyqueue.RetryHold {
		settings.StrictRetries = string(retries)
	}
	switch conflict := orderrules.Check(settings, title); {
	case conflict != nil && conflict.IsUnsupported:
		p.Unsupportedf(conflict.Key, "%s", conflict.Text)
	case conflict != nil:
		p.Errorf(conflict.Key, "%s", conflict.Text)
	case t.Traits.Keyed && (ordering == core.OrderingPartition || ordering == core.OrderingQueue):
		p.Unsupportedf("ordering", "cannot be %s on %s: use key, and give the jobs that belong together one meta.partitionKey", ordering, title)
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

// warnOfUnlikelyKeys finds the paths without a known root. They name a member of meta, which is seldom meant.
func warnOfUnlikelyKeys(s section) {
	for _, key := range []string{"order_by", "fair_by", "rate_limit.by", "concurrency_limit.by", "circuit_breaker.by"} {
		for source := range selector.Sources(get[string](s, key)) {
			hasRoot := source.HasPath && slices.Contains(keyRoots, source.Root)
			if source.Text != "" && source.Text != "type" && !hasRoot {
				s.warnf(key, "looks for %q in meta; did you mean %s? If not, write meta.%[1]s", source.Text, likelyPath(source))
			}
		}
	}
}

var keyRoots = []string{"payload", "body", "meta"}

// likelyPath guesses what a source without a known root stands for.
func likelyPath(source selector.Source) string {
	root := strings.ToLower(source.Root)
	// The shorter roots are too near to ordinary names such as data.
	_, isPayload := nearest.Of(root, []string{"payload"})
	switch {
	case root == "type", root == "jobtype":
		return "type"
	case !source.HasPath:
		return "payload." + source.Text
	case root == "$":
		return "payload." + strings.TrimPrefix(source.Path, "payload.")
	case isPayload:
		return "payload." + source.Path
	case slices.Contains(keyRoots, root):
		return root + "." + source.Path
	}
	return "payload." + source.Text
}

// warnOfReorderedChanges finds the formats and mappings whose jobs do not get the order that they suggest.
func (p *Process) warnOfReorderedChanges(s section) {
	if p.DecoderName == "debezium" && p.Ordering == core.OrderingKey && p.RetryOrder == "" {
		s.warnf("format", "is debezium, where a retry can overwrite a newer change of its row: set retry_order to strict, or to relaxed if that does no harm")
	}
	mapped := mappingOf(s.at("mapping")).Meta["partitionKey"]
	if mapped != "" && mapped != "key" && p.Ordering == core.OrderingKey && !p.Traits.Keyed {
		s.warnf("mapping.meta", "sets partitionKey, but this broker keeps an order only for the key of the message: let the producer set that")
	}
}
