package config

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/eventformat"
	"github.com/goconsumer/consumer/transport/schema"
)

func topicsKey(opts Options) schema.Key {
	keys := []schema.Key{
		{Name: "transport", Type: schema.Name(), Doc: "RabbitMQ or Kafka transport whose broker copies each event, to any subscriber. Without it, and on PostgreSQL and Redis, the publisher sends a copy to each of the `processes`."},
		{Name: "processes", List: schema.Name(), Doc: "The subscribers that this file defines."},
		{Name: "copies", Type: schema.Bool(), Doc: "Send copies on RabbitMQ and Kafka too. An event can then have a delay, a priority and a unique or debounce key, but reaches only the `processes`."},
		{Name: "name", Type: schema.NonEmpty(), Doc: "Name of the exchange or Kafka topic. The default is the name of the topic."},
		{Name: "format", Type: schema.Enum("job", "cloudevents", formatRaw), Default: "job", Doc: "Format of the messages in the exchange or Kafka topic. The `processes` read it without a setting of their own."},
		{Name: "cloudevents", Optional: true, Doc: "Options of format: cloudevents.", Keys: []schema.Key{
			{Name: "source", Type: schema.NonEmpty(), Doc: "The source attribute. The default is a slash and the name of the topic."},
			{Name: "mode", Type: schema.Enum("binary", "structured"), Default: "binary", Doc: "Whether the attributes are headers, or members of the body."},
		}},
		{Name: formatRaw, Optional: true, Doc: "Options of format: raw.", Keys: []schema.Key{
			{Name: "type_header", Type: schema.NonEmpty(), Doc: "Header with the event's type. The default is `type`."},
			{Name: "id_header", Type: schema.NonEmpty(), Doc: "Header with the event's id. The default is `id`."},
		}},
	}
	for _, t := range opts.Transports {
		keys = append(slices.DeleteFunc(keys, func(key schema.Key) bool { return hasKey(t.TopicKeys, key.Name) }), t.TopicKeys...)
	}
	return schema.Key{Name: "topics", Each: &schema.Key{Name: "topic", Keys: keys}, Doc: "Named destinations for events. Each subscriber of a topic gets every event."}
}

// loadTopics comes before the processes, whose settings follow from their topics.
func (l *loader) loadTopics() {
	for _, s := range l.root.at("topics").children() {
		l.config.Topics = append(l.config.Topics, loadTopic(s))
	}
}

func loadTopic(s section) *Process {
	l := s.loader
	l.computedDefaults[s.at("name").path] = s.name
	p := NewTopic(s.name, get[string](s, "transport"), get[string](s, "name"), Topic{Processes: getStrings(s, "processes"), Format: eventFormatOf(s)})
	p.Topic.PrefersCopies = get[bool](s, "copies")
	p.section = s
	processes := l.root.at("processes")
	if processes.has(s.name) {
		s.errorf("", "has the name of a process: rename one of them")
	}
	for i, name := range p.Topic.Processes {
		if slices.Contains(p.Topic.Processes[:i], name) {
			s.errorf("processes", "lists %s twice", name)
		} else if !processes.has(name) && !l.root.isInvalid("processes") {
			s.errorf("processes", "names an unknown process %q; %s", name, processes.hintFor(name))
		}
	}
	isKnown := p.configureTopic()
	if isKnown && p.Topic.SendsCopies() && len(p.Topic.Processes) == 0 && len(s.own.invalid) == 0 {
		s.errorf("", "would reach nobody: list its processes, or let a RabbitMQ or Kafka transport copy its events")
	}
	if p.Topic.PrefersCopies && p.Topic.Format.Name != eventformat.Job {
		s.warnf("format", "applies to no event of this file's publishers, because copies are envelopes")
	}
	return p
}

func eventFormatOf(s section) eventformat.Format {
	format := eventformat.Format{Name: get[string](s, "format")}
	switch format.Name {
	case eventformat.CloudEvents:
		format.Source = cmp.Or(get[string](s, "cloudevents.source"), "/"+url.PathEscape(s.name))
		format.Structured = get[string](s, "cloudevents.mode") == "structured"
	case formatRaw:
		format.TypeHeader = get[string](s, "raw.type_header")
		format.IDHeader = get[string](s, "raw.id_header")
	}
	for _, name := range []string{"cloudevents", formatRaw} {
		if s.at(name).exists() && format.Name != name && !s.isInvalid("format") {
			s.errorf(name, "has no effect: add format: %s", name)
		}
	}
	if err := format.Validate(); err != nil {
		s.errorf("format", "is invalid: %s", err)
	}
	return format
}

// configureTopic lets the topic's transport make its options. It returns false if the kind of the topic stays unknown.
func (p *Process) configureTopic() bool {
	s, l := p.section, p.section.loader
	if !s.has("transport") {
		return true
	}
	e := s.endpoint("transport")
	if e == nil {
		return false
	}
	l.addProblem(p.Name, l.endpointErrors[e.Name]...)
	view := settings{section: s, url: e.URL}
	if l.opts.Embedded {
		view.url = l.opts.Transports.EmbeddedURL(e.URL)
	}
	t, linked := l.opts.Transports.Find(view.url)
	if !linked {
		l.ignoreUnknownKeys(s.own)
		return false
	}
	p.Family = t.Name
	p.Traits = t.Traits
	if t.ConfigureTopic == nil {
		// An embedded broker may stand in for one that has topics.
		return view.url == e.URL
	}
	if _, err := cmp.Or(t.QueueName, schema.Name()).Parse(p.Queue); err != nil {
		s.errorf("name", "%s", err)
	}
	for _, other := range l.opts.Transports {
		for _, key := range other.TopicKeys {
			if s.at(key.Name).exists() && !hasKey(t.TopicKeys, key.Name) {
				s.warnf(key.Name, "has no effect: %s is not such a transport", e.Name)
			}
		}
	}
	p.Topic.IsAtBroker = true
	p.Options = t.ConfigureTopic(view)
	return true
}

// followTopics makes the format of its topics the default of a process, and returns it.
func (l *loader) followTopics(p *Process) eventformat.Format {
	s := p.section
	format, err := l.config.EventFormat(p.Name)
	if err != nil {
		s.errorf("", "%s", err)
	}
	if format.Name == "" {
		return format
	}
	l.computedDefaults[s.at("format").path] = format.Name
	// The body of a raw message may have any format but ours.
	own := get[string](s, "format")
	isEnvelope := own == string(core.FormatJob) || own == string(core.FormatDelayQueue)
	if own != format.Name && (isEnvelope || format.Name != formatRaw) {
		s.errorf("format", "is %s, but the process subscribes to a topic with format: %s; remove this key", own, format.Name)
	}
	return format
}

// subscribe binds a loaded process to its topics.
func (l *loader) subscribe(p *Process) {
	if err := l.config.Subscribe(p); err != nil {
		p.section.errorf("", "%s", err)
	}
	for _, topic := range l.config.TopicsOf(p.Name) {
		for _, other := range l.config.Processes { // On a log, their groups decide, which a host checks.
			sharesQueue := other.Transport == p.Transport && other.Queue == p.Queue && !p.Traits.BacklogPerProcess
			if sharesQueue && slices.Contains(topic.Topic.Processes, other.Name) {
				p.section.errorf("queue", "is also that of %s, so each would get only some events of topic %s: give each its own", other.Name, topic.Name)
			}
		}
		own, theirs := l.endpointNamed(p.Transport), l.endpointNamed(topic.Transport)
		if topic.Topic.IsAtBroker && own != nil && (brokerOf(own.URL) != brokerOf(theirs.URL) || p.Family != topic.Family) {
			p.section.errorf("transport", "is %s, so the process would get no event of topic %s, which is on %s: move one of them, or remove the topic's transport to send copies",
				p.Transport, topic.Name, topic.Transport)
		}
	}
}

// brokerOf returns a URL without its login and options, because each subscriber may have a user of its own.
func brokerOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	return u.Host + strings.TrimSuffix(u.Path, "/")
}
