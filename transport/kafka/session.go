package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// groupSession is what the broker keeps of a group of protocol next, whose members do not
// say themselves how long their sessions last.
const groupSession = "consumer.session.timeout.ms"

// setSession gives a group of protocol next the session timeout that a process wants, when
// that is not the default. A broker that refuses it decides itself, of which a warning
// tells.
func (d *Driver) setSession(ctx context.Context, b core.Binding, t topology) error {
	o := t.options
	if o.Protocol != ProtocolNext || o.SessionTimeout == defaultSession {
		return nil
	}
	client, err := d.openClient(b, "admin")
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	why := fmt.Errorf("kafka.declare is %s", o.Declare)
	if o.Declare == DeclareAuto {
		why = alterGroup(ctx, client, t.Group, groupSession, strconv.FormatInt(o.SessionTimeout.Milliseconds(), 10))
	}
	if why != nil {
		b.Logger.Warn("kafka.session", "group", t.Group, "session_timeout", o.SessionTimeout.String(),
			"hint", fmt.Sprintf("with protocol: next session_timeout is the group's config %s, which was not set: set it with kafka-configs.sh --alter --group %s within the brokers' group.consumer.min.session.timeout.ms and group.consumer.max.session.timeout.ms, or what it is now holds (group.consumer.session.timeout.ms)", groupSession, t.Group),
			"error", why)
	}
	return nil
}

// alterGroup sets one config of a group.
func alterGroup(ctx context.Context, client *kgo.Client, group, name, value string) error {
	config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	config.Name, config.Value = name, &value
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	resource.Configs = append(resource.Configs, config)
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, client)
	switch {
	case err != nil:
		return err
	case len(resp.Resources) != 1:
		return errors.New("the broker did not answer to it")
	}
	answer := resp.Resources[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		said := ""
		if answer.ErrorMessage != nil {
			said = *answer.ErrorMessage
		}
		return fmt.Errorf("%s: %w", cmp.Or(said, "the broker refuses it"), err)
	}
	return nil
}
