package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/eventformat"
	"github.com/goconsumer/consumer/processes"
)

// Topic is a destination for events. It has no queue and no handler. Manifests store the names of its fields.
type Topic struct {
	// Processes are the subscribers that this config has.
	Processes []string
	// IsAtBroker means that the broker has the topic, as an exchange or a Kafka topic, and that the Processes read it.
	IsAtBroker bool
	// PrefersCopies makes publishers pass by the broker's topic. The Processes still read it, for the publishers with an older config.
	PrefersCopies bool
	// Format applies to the messages of the broker's topic. A copy is always an envelope.
	Format eventformat.Format
	// Check and Port are the methods of Format. A program without topics does not link them.
	Check func(*core.Job) error                   `json:"-"`
	Port  func(core.PublishPort) core.PublishPort `json:"-"`
}

// SendsCopies reports whether a publisher sends a copy of each event to each of the Processes.
func (t *Topic) SendsCopies() bool { return t.PrefersCopies || !t.IsAtBroker }

// NewTopic returns an entry for Config.Topics. Its Queue is the topic's name at the broker.
func NewTopic(name, transport, nameAtBroker string, topic Topic) *Process {
	spec := processes.DefaultSpec()
	spec.Name = name
	spec.Transport = transport
	spec.Queue = nameAtBroker
	topic.Check = topic.Format.Check
	topic.Port = topic.Format.Port
	return &Process{Spec: spec, Topic: &topic}
}

// Topic returns the named topic, or nil.
func (c *Config) Topic(name string) *Process {
	topic, _ := slicex.Find(c.Topics, func(t *Process) bool { return t.Name == name })
	return topic
}

// Destination returns the process or topic with a name, or nil.
func (c *Config) Destination(name string) *Process {
	if process := c.Process(name); process != nil {
		return process
	}
	return c.Topic(name)
}

// Destinations returns the processes, and then the topics.
func (c *Config) Destinations() []*Process { return slices.Concat(c.Processes, c.Topics) }

// BrokerTopics returns the topics that are an exchange or a Kafka topic.
func (c *Config) BrokerTopics() []*Process {
	return slicex.Filter(c.Topics, func(t *Process) bool { return t.Topic.IsAtBroker })
}

// TopicsOf returns the topics that list a process.
func (c *Config) TopicsOf(process string) []*Process {
	return slicex.Filter(c.Topics, func(t *Process) bool { return slices.Contains(t.Topic.Processes, process) })
}

// ShareTopic reports whether a topic lists both processes.
func (c *Config) ShareTopic(a, b string) bool {
	return slices.ContainsFunc(c.TopicsOf(a), func(t *Process) bool { return slices.Contains(t.Topic.Processes, b) })
}

// EventFormat returns the format of the topics that a process reads at its broker. It is zero for envelopes.
func (c *Config) EventFormat(process string) (eventformat.Format, error) {
	var first *Process
	for _, topic := range c.TopicsOf(process) {
		if !topic.Topic.IsAtBroker { // Every process reads copies.
			continue
		}
		first = cmp.Or(first, topic)
		if !readAlike(first.Topic.Format, topic.Topic.Format) {
			return eventformat.Format{}, fmt.Errorf("subscribes to topics %s and %s, whose formats differ: give each a subscriber of its own", first.Name, topic.Name)
		}
	}
	if first == nil || first.Topic.Format.Decoder() == nil {
		return eventformat.Format{}, nil
	}
	return first.Topic.Format, nil
}

func readAlike(a, b eventformat.Format) bool {
	areEnvelopes := a.Decoder() == nil && b.Decoder() == nil
	return areEnvelopes || (a.Name == b.Name && a.TypeHeader == b.TypeHeader && a.IDHeader == b.IDHeader)
}

// Subscribe binds a process to the topics at its broker that list it. It returns an error if the process could not read
// their events. The error continues a sentence that starts with the process.
func (c *Config) Subscribe(p *Process) error {
	for _, topic := range c.TopicsOf(p.Name) {
		p.IsSubscriber = true
		if !topic.Topic.IsAtBroker {
			continue
		}
		p.Topics = append(p.Topics, core.Binding{Process: topic.Name, Queue: topic.Queue, Options: topic.Options, IsTopic: true})
		readsEnvelopes := p.Decoder == nil && p.Format == core.FormatJob
		if topic.Topic.Format.Decoder() == nil && !readsEnvelopes {
			return fmt.Errorf("has a format in which it cannot read the envelopes of topic %s: set the format on the topic instead", topic.Name)
		}
	}
	return nil
}

// checkIgnored refuses a type that the process is told both to run and to ignore.
func (p *Process) checkIgnored() error {
	for _, ignored := range p.IgnoreTypes {
		if ignored == "" {
			return errors.New("has an empty type")
		}
		if slices.Contains(strings.Split(ignored, "."), "#") {
			return fmt.Errorf("has %s, but the only wildcard is *, which also matches dots", ignored)
		}
		if wanted, isCovered := slicex.Find(p.Types, func(wanted string) bool { return glob.Match(ignored, wanted) }); isCovered {
			return fmt.Errorf("has %s, which covers %s of its types, so those jobs would never run: remove one of the two", ignored, wanted)
		}
	}
	return nil
}
