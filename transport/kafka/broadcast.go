package kafka

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
)

var _ brokerops.Broadcaster = (*Driver)(nil)

// ShareSource implements brokerops.Broadcaster. It assumes that two patterns match a common topic.
func (d *Driver) ShareSource(a, b core.Binding) bool {
	first, firstErr := d.configOf(a)
	second, secondErr := d.configOf(b)
	if firstErr != nil || secondErr != nil {
		return false
	}
	areBothPatterns := first.Pattern != nil && second.Pattern != nil
	return areBothPatterns || slices.ContainsFunc(first.Named(), second.IsJobTopic) || slices.ContainsFunc(second.Named(), first.IsJobTopic)
}

// HasSharedEntry implements brokerops.Broadcaster.
func (d *Driver) HasSharedEntry(b core.Binding) bool {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	readsQueue := len(o.Topics) == 0 && o.TopicPattern == ""
	return readsQueue && b.Content == core.ContentForeign && len(b.Topics) == 0 // A subscriber never writes to its topics.
}

// StartsAtEnd lets a producer wait for the first host of a subscriber. It is not for applications.
func (d *Driver) StartsAtEnd(b core.Binding) bool {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	return o.Start == StartLatest
}
