package consumer

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/eventformat"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
)

// TopicConfig holds the settings of a topic. On RabbitMQ a topic is an exchange and on Kafka a topic, to which anybody can
// subscribe. On PostgreSQL and Redis, the publisher sends a copy of each event to each of the Queues.
type TopicConfig struct {
	// Queues are the subscribers that this program knows. Each gets every event, and has its own handlers and retries.
	Queues []string
	// Copies sends copies to the Queues on RabbitMQ and Kafka too. An event can then have a delay, a priority and a unique
	// or debounce key, but reaches no other subscriber.
	Copies bool
	// Name is that of the exchange or Kafka topic. The default is the name of the topic.
	Name string
	// Format is that of the messages in the exchange or Kafka topic: "job", which is the default, "cloudevents" or "raw".
	// The Queues read it without a Decoder.
	Format string
	// Source is the source attribute of CloudEvents. The default is a slash and the name of the topic.
	Source string
	// Structured puts the attributes of CloudEvents into the body instead of the headers.
	Structured bool
	// TypeHeader and IDHeader name the headers of the format "raw". The defaults are "type" and "id".
	TypeHeader, IDHeader string
	// DriverOptions replace the driver's options for this topic, for example kafka.Options with a Partitioner.
	DriverOptions any
}

// WithTopic declares a topic, whose name then stands wherever a queue is published to. Pass it to the publishers and to the
// workers of its subscribers. With a config file, the file declares topics instead.
func WithTopic(name string, topic TopicConfig) Option {
	return func(s *settings) {
		s.topics[name] = topic
		s.extensions = append(s.extensions, topicsExtension)
	}
}

// topicsExtension keeps the formats of events out of other programs; see "Weight" in DESIGN.md.
var topicsExtension any = func(o *opener) {
	o.declareTopics = o.addTopics
	o.newQueue = o.newSubscriber
}

// addTopics adds the topics of a program on one driver to cfg.
func (o *opener) addTopics(cfg *config.Config, driver core.Driver) error {
	for _, name := range slices.Sorted(maps.Keys(o.topics)) {
		topic, err := newTopic(name, o.topics[name], driver)
		_, isQueue := o.queues[name]
		isSubscriber := slices.ContainsFunc(slices.Collect(maps.Values(o.topics)), func(t TopicConfig) bool { return slices.Contains(t.Queues, name) })
		if isQueue || isSubscriber {
			err = errors.New("a queue has this name too: rename one of them")
		}
		if err != nil {
			return core.Setupf("topic %s: %s", name, err)
		}
		cfg.Topics = append(cfg.Topics, topic)
	}
	return nil
}

func newTopic(name string, t TopicConfig, driver core.Driver) (*config.Process, error) {
	_, hasTopics := driver.(brokerops.Broadcaster)
	_, isTest := driver.(testdriver.TxRecorder)
	format := eventformat.Format{Name: t.Format, Source: t.Source, Structured: t.Structured, TypeHeader: t.TypeHeader, IDHeader: t.IDHeader}
	if format.Name == eventformat.CloudEvents {
		format.Source = cmp.Or(format.Source, "/"+url.PathEscape(name))
	}
	settings := config.Topic{Processes: t.Queues, IsAtBroker: hasTopics || (isTest && len(t.Queues) == 0), PrefersCopies: t.Copies, Format: format}
	switch {
	case name == "" || slices.Contains(t.Queues, ""):
		return nil, errors.New("a name is empty")
	case len(slices.Compact(slices.Sorted(slices.Values(t.Queues)))) < len(t.Queues):
		return nil, errors.New("one of its Queues is listed twice")
	case settings.SendsCopies() && len(t.Queues) == 0:
		return nil, errors.New("it would reach nobody: list its Queues, unless RabbitMQ or Kafka copies its events")
	}
	topic := config.NewTopic(name, driverTransport, cmp.Or(t.Name, name), settings)
	topic.Options = t.DriverOptions
	return topic, format.Validate()
}

// newSubscriber is newPlainQueue for a queue that topics may list. It reads their format, unless it has a Decoder.
func (o *opener) newSubscriber(cfg *config.Config, q QueueConfig, name string, driver core.Driver) (*config.Process, error) {
	format, err := cfg.EventFormat(name)
	if err != nil {
		return nil, err
	}
	if q.Decoder == nil {
		q.Decoder = format.Decoder()
	}
	process, err := o.newPlainQueue(cfg, q, name, driver)
	return process, cmp.Or(err, cfg.Subscribe(process))
}

// consumedQueues replaces each topic among names by its subscribers. The result is nil only if names is.
func consumedQueues(cfg *config.Config, names []string) []string {
	queues := slices.Clone(names)[:0]
	for _, name := range names {
		if topic := cfg.Topic(name); topic != nil {
			queues = append(queues, topic.Topic.Processes...)
		} else {
			queues = append(queues, name)
		}
	}
	return queues
}
