package kafka

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
	"github.com/goconsumer/consumer/transport/schema"
)

// Transport makes Kafka selectable in a config file.
func Transport() transport.Transport {
	return transport.Transport{
		Name:           "kafka",
		Title:          "Kafka",
		Schemes:        []string{"kafka", "kafka+tls", "kafka+ssl"},
		QueueName:      topicNameType(),
		TLSSchemes:     map[string]string{"kafka": "kafka+tls"},
		Credentials:    true,
		CheckURL:       checkURL,
		Keys:           []schema.Key{delaytiers.Key(), ownprefix.Key(), {Name: "kafka", Keys: configKeys(), Doc: "Options of a process on Kafka."}},
		Configure:      configure,
		TopicKeys:      topicKeys(),
		ConfigureTopic: configureTopic,
		Traits:         transport.Traits{BacklogPerProcess: true, ReadyIncludesInFlight: true},
		Open: func(e transport.Endpoint) (core.Driver, error) {
			return Open(e.URL, Options{TLS: e.TLS, Credentials: e.Credentials})
		},
	}
}

func topicNameType() *schema.Type {
	return schema.Pattern(`^[A-Za-z0-9._-]+$`, "must be a Kafka topic name, made of the characters A-Z a-z 0-9 . _ -")
}

// startType takes its two words in any case, as other keys do.
func startType() *schema.Type {
	words := schema.Enum(string(StartEarliest), string(StartLatest))
	return &schema.Type{Kind: valuekind.String, Parse: func(text string) (any, error) {
		if word, err := words.Parse(text); err == nil {
			return word, nil
		}
		if !Start(text).isValid() {
			return nil, errors.New("must be " + startChoices)
		}
		return text, nil
	}}
}

func configKeys() []schema.Key {
	d := Options{}.withDefaults()
	return []schema.Key{
		{Name: "group", Type: schema.NonEmpty(), Doc: "Consumer group. The default is the process name."},
		{Name: "topics", List: topicNameType(), Doc: "Topics to read. With this key, `queue` only names the retry and dead-letter topics."},
		{Name: "topic_pattern", Type: schema.NonEmpty(), Doc: "Like topics, for all topics whose whole name matches this regular expression."},
		{Name: "start", Type: startType(), Default: string(d.Start), Doc: "Where a group without committed offsets starts: " + startChoices + "."},
		{Name: "declare", Type: schema.Enum("auto", "passive", "none"), Default: string(d.Declare),
			Doc: "auto creates missing topics, passive checks that they exist, none does neither."},
		{Name: "partitions", Type: schema.Int(1, 10_000), Doc: "Partitions of created topics. The default is the broker's."},
		{Name: "replication", Type: schema.Int(1, 100), Doc: "Replication factor of created topics. The default is 3, or the number of brokers if lower."},
		{Name: "retry_order", Type: schema.Enum("relaxed", "strict"), Doc: "Has the effect of retry_order on the process."},
		{Name: "window", Type: schema.Int(1, group.MaxWindow), Default: d.Window, Doc: "Unfinished records held per partition."},
		{Name: "protocol", Type: schema.Enum("classic", "next"), Default: string(d.Protocol), Doc: "Group protocol. next is KIP-848 and needs Kafka 4."},
		{Name: "mode", Type: schema.Enum("group", "share"), Default: string(d.Mode), Doc: "Consumer group, or experimental share group (KIP-932)."},
		{Name: "static_id", Type: schema.Name(), Doc: "Static member id, unique per host. A restarted worker then rejoins at once."},
		{Name: "session_timeout", Type: schema.Duration(time.Second), Default: d.SessionTimeout, Doc: "How long a crashed member keeps its partitions."},
		{Name: "rebalance_timeout", Type: schema.Duration(time.Second), Default: d.RebalanceTimeout,
			Doc: "How long a rebalance waits for a member. A running job of a partition that moves has 1.5 times as long to end with protocol `classic`, and half as long with `next`: by default 60 + 30 s, or 30 s."},
		{Name: "compression", Type: schema.Enum("none", "gzip", "snappy", "lz4", "zstd"),
			Doc: "Codec of produced records. By default, new jobs use snappy in batches of 1 KiB or more, and replays and oversized records use zstd."},
		{Name: "oauth", Doc: "OAUTHBEARER login, instead of the URL's user and password.", Keys: []schema.Key{
			{Name: "token_file", Type: schema.NonEmpty(), Doc: "File with the token, read at every login."},
			{Name: "token_command", List: schema.String(), Unexpanded: true, Doc: "Program and arguments that print the token."},
			{Name: "extensions", List: schema.Pattern(`^[A-Za-z]+=[ -~]+$`, "must have the form name=value"), Doc: "SASL extensions, each as name=value."},
		}},
	}
}

func configure(p transport.Process) any {
	o := configureProducer(p)
	o.Group = transport.Get[string](p, "kafka.group")
	o.OwnPrefix = transport.Get[string](p, "own_prefix")
	o.Topics = transport.List[string](p, "kafka.topics")
	o.TopicPattern = transport.Get[string](p, "kafka.topic_pattern")
	o.Start = Start(transport.Get[string](p, "kafka.start"))
	o.RetryOrder = core.RetryOrder(transport.Get[string](p, "kafka.retry_order"))
	o.Window = transport.Get[int](p, "kafka.window")
	o.Protocol = Protocol(transport.Get[string](p, "kafka.protocol"))
	o.Mode = Mode(transport.Get[string](p, "kafka.mode"))
	o.StaticID = transport.Get[string](p, "kafka.static_id")
	o.SessionTimeout = transport.Get[time.Duration](p, "kafka.session_timeout")
	o.RebalanceTimeout = transport.Get[time.Duration](p, "kafka.rebalance_timeout")
	o.DelayTiers = delaytiers.Get(p)
	p.SetDefault("kafka.group", p.Name()) // Options.Group stays empty, which tells that the user has not chosen it.
	if o.Mode == ModeShare {
		validateShareMode(p, o)
	} else {
		p.SetDefault("ordering", string(core.OrderingKey))
	}
	validateTopics(p, o)
	validateOrdering(p, o)
	if o.RetryOrder != "" && transport.Get[string](p, "ordering") != string(core.OrderingNone) {
		p.SetDefault("retry_order", string(o.RetryOrder))
	}
	return o
}

// configureProducer reads the keys that a process and a topic have in common.
func configureProducer(p transport.Process) Options {
	o := Options{
		Declare:     Declare(transport.Get[string](p, "kafka.declare")),
		Partitions:  transport.Get[int](p, "kafka.partitions"),
		Replication: transport.Get[int](p, "kafka.replication"),
		Compression: transport.Get[string](p, "kafka.compression"),
		OAuth:       configureOAuth(p),
	}
	if brokerops.IsEmbedded(p.URL()) { // a single node without topics or logins
		o.Replication = 0
		o.Declare = DeclareAuto
		o.OAuth = OAuth{}
	}
	return o
}

func configureOAuth(p transport.Process) OAuth {
	o := OAuth{TokenFile: transport.Get[string](p, "kafka.oauth.token_file"), TokenCommand: transport.List[string](p, "kafka.oauth.token_command")}
	if o.TokenFile != "" && len(o.TokenCommand) > 0 {
		p.Errorf("kafka.oauth.token_command", "cannot be combined with token_file: remove one")
	}
	if extensions := transport.List[string](p, "kafka.oauth.extensions"); len(extensions) > 0 {
		if o.TokenFile == "" && len(o.TokenCommand) == 0 {
			p.Errorf("kafka.oauth.extensions", "needs token_file or token_command")
		}
		o.Extensions = map[string]string{}
		for _, extension := range extensions {
			name, value, _ := strings.Cut(extension, "=")
			o.Extensions[name] = value
		}
	}
	return o
}

func validateTopics(p transport.Process, o Options) {
	key, problem, found := o.topicsProblem()
	if !found {
		key, problem, found = namesProblem(topics.Set{Topic: transport.Get[string](p, "queue"), Topics: o.Topics, Group: cmp.Or(o.Group, p.Name()), OwnPrefix: o.OwnPrefix})
	}
	if found {
		p.Errorf(key, "%s", problem)
	}
}

func validateOrdering(p transport.Process, o Options) {
	if transport.Get[string](p, "priority") == string(core.PriorityLevels) {
		p.Errorf("priority", "cannot be levels on Kafka, which has no priorities: leave it out, or use a process and a topic for each level")
	}
	switch ordering := core.Ordering(transport.Get[string](p, "ordering")); {
	case ordering == core.OrderingQueue:
		p.Errorf("ordering", "cannot be queue on Kafka: use partition with a topic of one partition, key or none")
	case o.Mode == ModeShare && ordering != core.OrderingNone:
		p.Errorf("ordering", "cannot be %s with kafka.mode: share, which keeps no order: leave it out or set none, or use mode: group", ordering)
	case o.Mode != ModeShare && o.RetryOrder == core.RetryStrict && ordering == core.OrderingNone:
		p.Errorf("kafka.retry_order", "cannot be strict with ordering: none: set ordering to key or partition, or leave retry_order out")
	}
}

func validateShareMode(p transport.Process, o Options) {
	if o.RetryOrder == core.RetryStrict {
		p.Errorf("kafka.retry_order", "cannot be strict with kafka.mode: share, which keeps no order: leave it out, or use mode: group")
	}
	if o.Start.time() != nil {
		p.Errorf("kafka.start", "cannot be a time with kafka.mode: share: use earliest or latest, or use mode: group")
	}
	if o.Protocol == ProtocolNext {
		p.Errorf("kafka.protocol", "applies only to consumer groups: leave it out with kafka.mode: share, or use mode: group")
	}
	if o.StaticID != "" {
		p.Errorf("kafka.static_id", "applies only to consumer groups: leave it out with kafka.mode: share, or use mode: group")
	}
}
