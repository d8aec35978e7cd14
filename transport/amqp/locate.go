package amqp

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
)

var _ address.Locator = (*Driver)(nil)

// storedLayout has the options that decide where a queue's jobs are. The state store keeps it, so its names must stay.
type storedLayout struct {
	QueueType  QueueType
	Exchange   string
	RoutingKey string
	Bindings   []Binding
	OwnPrefix  string
	DeadQueue  string
	Delay      DelayMode
	DelayQueue string
	DelayTiers []time.Duration
}

// Locate tells a host where the jobs of b are. It is not for applications.
func (d *Driver) Locate(b core.Binding) address.Location {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	layout := storedLayout{
		QueueType:  o.QueueType,
		Exchange:   o.Exchange,
		RoutingKey: o.RoutingKey,
		Bindings:   o.Bindings,
		OwnPrefix:  o.OwnPrefix,
		DeadQueue:  o.DeadQueue,
		Delay:      o.Delay,
		DelayQueue: o.DelayQueue,
		DelayTiers: o.DelayTiers,
	}
	for _, topic := range o.topics {
		layout.Bindings = append(slices.Clip(layout.Bindings), Binding{Exchange: topic.Exchange, Key: topic.Key, Type: topic.ExchangeType})
	}
	dead := cmp.Or(o.DeadQueue, ownprefix.Name(o.OwnPrefix, b.Queue)+".dead")
	return address.Location{Server: d.dialer.Endpoint.Server(), DeadLetters: dead, Layout: layout}
}

// OptionsAt lets a host reach the jobs at an earlier result of Locate. It is not for applications.
func (d *Driver) OptionsAt(b core.Binding, stored json.RawMessage, _ bool) (any, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return nil, err
	}
	var layout storedLayout
	err = json.Unmarshal(stored, &layout)
	o.QueueType = layout.QueueType
	o.Exchange = layout.Exchange
	o.RoutingKey = layout.RoutingKey
	o.Bindings = layout.Bindings
	o.isStored = true
	o.OwnPrefix = layout.OwnPrefix
	o.DeadQueue = layout.DeadQueue
	o.Delay = layout.Delay
	o.DelayQueue = layout.DelayQueue
	o.DelayTiers = layout.DelayTiers
	return o, err
}
