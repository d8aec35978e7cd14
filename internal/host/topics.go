package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
)

// Destination finds the process or topic with a name. The error wraps ErrUnknownProcess.
func (s *Settings) Destination(name string) (*config.Process, error) {
	if topic := s.Config().Topic(name); topic != nil {
		return topic, nil
	}
	return s.Process(name)
}

// CheckDestination refuses a user's publish to a process that reads another program's exchange or topic. That program
// would not get the job, which goes to a queue of the process.
func (p *Publishers) CheckDestination(to *config.Process) error {
	if to.Decoder == nil || !p.queues.namesSharedEntry(to) {
		return nil
	}
	return Errorf(ErrInvalid, "process %s reads other programs' messages, and they would not get this one: publish to a topic with their format. "+
		"For a job of this process alone, name its source in amqp.bindings or kafka.topics", to.Name)
}

// CopiesOf returns the processes to which a publisher sends an event of a topic. It returns none for any other destination.
func (p *Publishers) CopiesOf(to *config.Process) ([]*config.Process, error) {
	if to.Topic == nil || !to.Topic.SendsCopies() {
		return nil, nil
	}
	subscribers := make([]*config.Process, len(to.Topic.Processes))
	for i, name := range to.Topic.Processes {
		subscriber, err := p.Process(name)
		if err != nil {
			return nil, err
		}
		subscribers[i] = subscriber
	}
	return subscribers, nil
}

// checkEvent returns an error if a topic cannot honour an option of an event for every subscriber.
func (p *Publishers) checkEvent(topic *config.Process, out core.Outgoing) error {
	subscribers, err := p.CopiesOf(topic)
	for _, subscriber := range subscribers {
		if err := p.CheckJob(subscriber, out); err != nil {
			return fmt.Errorf("subscriber %s: %w", subscriber.Name, err)
		}
	}
	if topic.Topic.SendsCopies() {
		return err
	}
	if option := optionOfQueue(out); option != "" {
		return Errorf(ErrInvalid, "topic %s is at the broker, which copies an event at once and has no queue for %s: "+
			"give the option to a job that then publishes the event. Or set copies: true, which is TopicConfig.Copies in Go, "+
			"if this config lists every subscriber: those of other teams then get no event at all", topic.Name, option)
	}
	if err := topic.Topic.Check(out.Job); err != nil {
		return Errorf(ErrInvalid, "topic %s: %w", topic.Name, err)
	}
	return nil
}

// optionOfQueue names an option that only a queue can honour, or returns "".
func optionOfQueue(out core.Outgoing) string {
	priority, _ := out.Job.Meta.Priority()
	switch {
	case out.Delay > 0:
		return "a delay"
	case priority != core.PriorityNormal:
		return "a priority"
	case duplicate.UniqueKey(out.Job) != "":
		return "a unique key"
	case duplicate.DebounceKey(out.Job) != "":
		return "a debounce key"
	}
	return ""
}

// newTopicPublisher is newPublisher for a topic.
func (p *Publishers) newTopicPublisher(ctx context.Context, topic *config.Process) (core.PublishPort, *core.Publisher, error) {
	if err := p.queues.checkApart(p.Config(), topic); err != nil {
		return nil, nil, err
	}
	driver, err := p.connections.CurrentDriver(topic.Transport)
	_, isTest := driver.(testdriver.TxRecorder) // A test records an event once, as an envelope.
	if topic.Topic.SendsCopies() && !isTest {
		copier := &copier{publishers: p, topic: topic}
		return copier, p.PublisherThrough(topic, copier, []core.Extension{{Publish: copier.intercept}}), nil
	}
	if err != nil {
		return nil, nil, err
	}
	if err := p.declareSubscribers(ctx, topic); err != nil {
		return nil, nil, err
	}
	port, err := driver.OpenPublisher(ctx, p.Binding(topic))
	if err != nil {
		p.notePublish(topic.Name, err)
		return nil, nil, err
	}
	formatted := port
	if !isTest {
		formatted = topic.Topic.Port(port)
	}
	return port, p.PublisherThrough(topic, p.watch(formatted, topic), p.features.topicExtensions(topic), p.features.emit), nil
}

// declareSubscribers creates the queues of the subscribers whose hosts have yet to start. Unlike a log, an exchange keeps
// nothing for them.
func (p *Publishers) declareSubscribers(ctx context.Context, topic *config.Process) error {
	if topic.Traits.BacklogPerProcess {
		return nil
	}
	for _, name := range topic.Topic.Processes {
		_, err := p.Port(ctx, name)
		if setuperr.Is(err) { // This program's user may lack the right to that queue.
			p.Logger().Warn("subscribers.not_declared", "process", name, "error", Masked(err),
				"fix", "run consumer topology apply: until its queue exists, this subscriber misses the events")
		} else if err != nil {
			return err
		}
	}
	return nil
}

// checkApart refuses subscribers of a topic that would each get only some of its events, or each other's copies.
func (q *Queues) checkApart(cfg *config.Config, topic *config.Process) error {
	// A config from manifests lacks the subscribers whose workers have never run.
	known := slicex.Filter(topic.Topic.Processes, func(name string) bool { return cfg.Process(name) != nil })
	for i, name := range known {
		b := cfg.Process(name)
		if topic.Topic.SendsCopies() && b.Decoder == nil && q.namesSharedEntry(b) {
			return core.Setupf("process %s gets copies from topic %s, which would pass through its exchange or topic to others: "+
				"give it a queue of its own, without amqp.exchange", name, topic.Name)
		}
		for _, earlier := range known[:i] {
			a := cfg.Process(earlier)
			first, second := q.Address(a), q.Address(b)
			isOnOneServer := first.Kind == second.Kind && q.Locate(a).Server == q.Locate(b).Server
			sharesGroup := topic.Topic.IsAtBroker && first.Group != "" && first.Group == second.Group
			bothReadTopic := topic.Topic.IsAtBroker && first.Group != "" && first.Queue == topic.Queue
			sharesQueue := first.Queue == second.Queue && !bothReadTopic
			if isOnOneServer && (sharesGroup || sharesQueue) {
				return core.Setupf("processes %s and %s subscribe to topic %s, but share a queue or a Kafka group: give each its own", earlier, name, topic.Name)
			}
		}
	}
	return nil
}

// namesSharedEntry reports whether the settings of a process name an exchange or topic that other programs may read.
func (q *Queues) namesSharedEntry(process *config.Process) bool {
	broadcaster := q.Broadcaster(process)
	return broadcaster != nil && broadcaster.HasSharedEntry(q.Binding(process))
}

// HasSharedEntry reports whether other subscribers may get what is published to a process.
func (q *Queues) HasSharedEntry(process *config.Process) bool {
	// The events of its topics do not come through the queue of a process.
	return q.namesSharedEntry(process) || (len(process.Topics) == 0 && len(q.Subscribers(process.Name)) > 0)
}

// isPartlyDelivered reports whether some subscribers have an event for which a publish has failed.
func isPartlyDelivered(err error) bool { return errors.Is(err, brokerops.ErrPartlyDelivered) }

// topicExtensions returns the hooks of the features that also apply to a topic.
func (f *Features) topicExtensions(topic *config.Process) []core.Extension {
	forTopics := Features{list: slices.DeleteFunc(slices.Clone(f.list), func(a Attachment) bool { return !a.ExtendsTopics })}
	return forTopics.Extensions(topic)
}
