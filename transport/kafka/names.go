package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// topology names the topics of one process. It is immutable.
type topology struct {
	topics.Set
	options Options
}

// topologyOf is the one of a binding; the error is a *core.SetupError.
func (d *Driver) topologyOf(b core.Binding) (topology, error) {
	o, err := d.optionsOf(b)
	if err = cmp.Or(err, b.Validate()); err != nil {
		return topology{}, err
	}
	t := topology{options: o, Set: topics.Set{
		Topic: b.Queue, Group: o.Group, Accept: b.Accept, Declare: string(o.Declare), Partitions: o.Partitions, Replication: o.Replication,
	}}
	if t.Group == "" {
		t.Group = b.Process
	}
	t.Ladder, _ = o.ladder() // check has refused what is none
	switch {
	case t.Topic == "." || t.Topic == "..":
		return t, core.Setupf("process %s: its queue is %s, which Kafka does not take as a topic's name: choose another", b.Process, t.Topic)
	case o.Mode == ModeShare && b.Ordering != "" && b.Ordering != core.OrderingNone:
		return t, core.Setupf("process %s: ordering cannot be %s with kafka.mode: share, which keeps no order: set ordering: none, or use kafka.mode: group", b.Process, b.Ordering)
	case !groupName.MatchString(t.Group):
		return t, core.Setupf("process %s: its name is no Kafka group's name (letters, digits, _ and -, without a dot): set kafka.group", b.Process)
	case len(t.Topic)+len(t.Group) > maxNames:
		return t, core.Setupf("process %s: topic %s and group %s have %d characters together: shorten them to %d", b.Process, t.Topic, t.Group, len(t.Topic)+len(t.Group), maxNames)
	}
	return t, nil
}

// checkOrder refuses to read in strict order where there is none.
func (t topology) checkOrder(b core.Binding) error {
	if t.options.RetryOrder == RetryStrict && b.Ordering != core.OrderingKey && b.Ordering != core.OrderingPartition {
		return core.Setupf("process %s: kafka.retry_order: strict needs an order that a retry keeps: set ordering to key or partition, or leave retry_order out", b.Process)
	}
	return nil
}

// ownerGroup is the consumer group whose members own partitions: in share mode those of
// the retry topics alone. No process can have a group with a dot in its name.
func (t topology) ownerGroup() string {
	if t.options.Mode == ModeShare {
		return t.Topic + "." + t.Group + ".retry"
	}
	return t.Group
}

// ensureTopics creates or checks the topics of a publisher, or with reads of a consumer.
func (d *Driver) ensureTopics(ctx context.Context, b core.Binding, reads bool) (info topics.Info, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, t topology, adm *kadm.Client) error {
		if reads {
			if err := t.checkProtocol(ctx, adm); err != nil {
				return err
			}
		}
		info, err = t.Ensure(ctx, adm, reads)
		return err
	})
	return info, err
}

// checkProtocol refuses protocol next where a broker has only the classic one, to which
// the client would fall back in silence.
func (t topology) checkProtocol(ctx context.Context, adm *kadm.Client) error {
	if t.options.Protocol != ProtocolNext {
		return nil
	}
	return cluster.EachBroker(ctx, adm, func(b kadm.BrokerApiVersions) error {
		if most, has := b.KeyMaxVersion(kmsg.ConsumerGroupHeartbeat.Int16()); !has || most < 1 {
			return core.Setupf("broker %d has no groups of protocol next: use Kafka 4.0 or newer, or kafka.protocol: classic", b.NodeID)
		}
		return nil
	})
}
