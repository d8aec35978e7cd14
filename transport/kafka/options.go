package kafka

import (
	"cmp"
	"crypto/tls"
	"math"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// Declare selects how the driver treats missing topics at start.
type Declare string

const (
	// DeclareAuto creates the topics that are missing.
	DeclareAuto Declare = "auto"
	// DeclarePassive checks that they exist.
	DeclarePassive Declare = "passive"
	// DeclareNone neither creates topics nor checks their configs. Only the job topic and, for a
	// worker, the due topic and the state topic must exist.
	DeclareNone Declare = "none"
)

// Start selects where a group without committed offsets starts. It may also be an age such as "24h", a
// date or an RFC 3339 time.
type Start string

// Start positions in a job topic. Retry topics are always read from their earliest offset.
const (
	StartEarliest Start = "earliest"
	StartLatest   Start = "latest"
)

// time returns nil unless the start is a time or an age.
func (s Start) time() func() time.Time {
	if _, ok := units.ParseTime(string(s), time.Now()); !ok {
		return nil
	}
	return func() time.Time {
		at, _ := units.ParseTime(string(s), time.Now())
		return at
	}
}

const startChoices = "earliest, latest, an age such as 24h or a time such as 2026-07-12T15:30:00Z"

func (s Start) isValid() bool { return s == StartEarliest || s == StartLatest || s.time() != nil }

// Protocol is the rebalance protocol of a consumer group.
type Protocol string

const (
	// ProtocolClassic is the classic protocol with cooperative sticky assignment.
	ProtocolClassic Protocol = "classic"
	// ProtocolNext is the KIP-848 protocol, in which the broker assigns partitions. It needs Kafka
	// 4.0.
	ProtocolNext Protocol = "next"
)

// Mode is the type of group that consumes the job topic.
type Mode string

const (
	// ModeGroup is a consumer group: a partition has one owner.
	ModeGroup Mode = "group"
	// ModeShare is a share group (KIP-932): members acquire single records.
	ModeShare Mode = "share"
)

// Options of a process on Kafka. Zero fields take the stated defaults. A topic takes only Declare, Partitions,
// Replication, Partitioner, Compression, OAuth and SASL.
type Options struct {
	// Group is the id of the consumer group or share group. The default is the process name.
	Group string
	// OwnPrefix is put before the names of the retry and dead-letter topics.
	OwnPrefix string
	// Topics are read instead of the queue's topic. The queue then only names the group's retry and
	// dead-letter topics, which also receive published jobs. The driver never creates or writes Topics.
	Topics []string
	// TopicPattern is like Topics, for the topics whose whole name matches this regular expression,
	// including later ones. It never matches retry or dead-letter topics, or names that start with _.
	TopicPattern string
	// Start selects where a group without committed offsets starts. The default is earliest.
	Start Start
	// Declare selects how missing topics are treated. The default is auto.
	Declare Declare
	// Partitions is the partition count of the topics that are created. The default is the broker's.
	Partitions int
	// Replication is the replication factor of the topics that are created. The default is 3, or the number of
	// brokers if that is lower.
	Replication int
	// Partitioner is the client library whose default partition the key of a topic's event gets: java, sarama or
	// librdkafka. The default is java, which a process always uses.
	Partitioner string
	// RetryOrder selects whether later records of a key wait for a retry. The default is that of the process.
	RetryOrder core.RetryOrder
	// Window is the number of unfinished records buffered per partition; default 2000. Finished
	// records above the committed offset do not count.
	Window   int
	Protocol Protocol // default classic
	Mode     Mode     // default group
	// StaticID enables static membership, which keeps partitions assigned across a restart. Each
	// replica appends its number. The default is dynamic membership.
	StaticID string
	// SessionTimeout is how long a crashed member keeps its partitions; default 45s. With
	// ProtocolNext, any other value is set as a group config and must be within the broker's
	// bounds.
	SessionTimeout time.Duration
	// RebalanceTimeout is how long a rebalance waits for a member; default 60s. Running jobs of
	// revoked partitions get half of it to finish. With ProtocolClassic, a partition first stays with
	// its running jobs for up to this long.
	RebalanceTimeout time.Duration
	DelayTiers       []time.Duration // default 10s, 1m, 10m, 1h, 24h

	// TLS applies to a kafka+tls URL. The default trusts the system's CAs. Only Open reads it.
	TLS *tls.Config
	// Credentials supply the password of each new connection; see [transport.PasswordFunc]. Only Open reads them.
	Credentials *transport.Credentials `json:"-"`

	// Compression of produced records: none, gzip, snappy, lz4 or zstd. The default is
	// snappy, and zstd for replays and for records that would otherwise be too large.
	Compression string
	// OAuth logs in with OAUTHBEARER instead of the URL's user and password.
	OAuth OAuth
	// SASL is any franz-go mechanism, such as AWS MSK IAM. It takes precedence over OAuth.
	SASL sasl.Mechanism

	// These are set by OptionsAt. With isStored, subscribed replaces core.Binding.Topics.
	remembered queue.Remembered
	isStored   bool
	subscribed []string
}

// OAuth is the source of OAUTHBEARER tokens. Set either TokenFile or TokenCommand.
type OAuth struct {
	TokenFile    string            // read at every login
	TokenCommand []string          // prints the token, which is reused for 10 seconds
	Extensions   map[string]string // SASL extensions sent with the token
}

func (o Options) withDefaults() Options {
	o.Start = cmp.Or(o.Start, StartEarliest)
	o.Declare = cmp.Or(o.Declare, DeclareAuto)
	o.Window = cmp.Or(o.Window, 2000)
	o.Protocol = cmp.Or(o.Protocol, ProtocolClassic)
	o.Mode = cmp.Or(o.Mode, ModeGroup)
	o.SessionTimeout = cmp.Or(o.SessionTimeout, queue.DefaultSessionTimeout)
	o.RebalanceTimeout = cmp.Or(o.RebalanceTimeout, 60*time.Second)
	return o
}

// maxPrefixLength leaves room in a topic's 249 characters for ".retry." and the name of a tier.
const maxPrefixLength = 231

// maxSmallestTier limits the smallest delay tier, because shorter delays wait in memory.
const maxSmallestTier = 10 * time.Minute

var (
	ownPrefix = regexp.MustCompile(`^[A-Za-z0-9._-]{0,120}$`)
	staticID  = regexp.MustCompile(`^[A-Za-z0-9._-]{1,200}$`)
)

func (o Options) validate() error {
	switch _, knownCodec := codecOf(o.Compression); {
	case o.Compression != "" && !knownCodec:
		return core.SetupKeyf("kafka.compression", "kafka.compression %q is unknown: use none, gzip, snappy, lz4 or zstd", o.Compression)
	case !slices.Contains([]string{"", producer.Java, producer.Sarama, producer.Librdkafka}, o.Partitioner):
		return core.SetupKeyf("kafka.partitioner", "kafka.partitioner %q is unknown: use java, sarama or librdkafka", o.Partitioner)
	case o.OAuth.TokenFile != "" && len(o.OAuth.TokenCommand) > 0:
		return core.SetupKeyf("kafka.oauth", "kafka.oauth has both token_file and token_command: remove one")
	case len(o.Group) > math.MaxInt16 || !utf8.ValidString(o.Group):
		return core.SetupKeyf("kafka.group", "kafka.group is not a valid group id: use up to %d bytes of UTF-8", math.MaxInt16)
	case !ownPrefix.MatchString(o.OwnPrefix):
		return core.Setupf("own_prefix %q cannot start a topic's name: use up to 120 letters, digits, dots, _ and -", o.OwnPrefix)
	case !o.Start.isValid():
		return core.SetupKeyf("kafka.start", "kafka.start %q is unknown: use %s", o.Start, startChoices)
	case o.Declare != DeclareAuto && o.Declare != DeclarePassive && o.Declare != DeclareNone:
		return core.SetupKeyf("kafka.declare", "kafka.declare %q is unknown: use auto, passive or none", o.Declare)
	case o.Partitions < 0 || o.Partitions > 10_000:
		return core.SetupKeyf("kafka.partitions", "kafka.partitions is %d: set 1 to 10000, or 0 for the broker's default", o.Partitions)
	case o.Replication < 0 || o.Replication > 100:
		return core.SetupKeyf("kafka.replication", "kafka.replication is %d: set 1 to 100, or 0 for the default", o.Replication)
	case o.RetryOrder != "" && o.RetryOrder != core.RetryRelaxed && o.RetryOrder != core.RetryStrict:
		return core.SetupKeyf("kafka.retry_order", "kafka.retry_order %q is unknown: use relaxed or strict", o.RetryOrder)
	case o.Window < 1 || o.Window > group.MaxWindow:
		return core.SetupKeyf("kafka.window", "kafka.window is %d: set 1 to %d", o.Window, group.MaxWindow)
	case o.Protocol != ProtocolClassic && o.Protocol != ProtocolNext:
		return core.SetupKeyf("kafka.protocol", "kafka.protocol %q is unknown: use classic or next", o.Protocol)
	case o.Mode != ModeGroup && o.Mode != ModeShare:
		return core.SetupKeyf("kafka.mode", "kafka.mode %q is unknown: use group or share", o.Mode)
	case o.StaticID != "" && !staticID.MatchString(o.StaticID):
		return core.SetupKeyf("kafka.static_id", "kafka.static_id %q is not a valid instance id: use 1 to 200 letters, digits, dots, _ and -", o.StaticID)
	case o.SessionTimeout < time.Millisecond:
		return core.SetupKeyf("kafka.session_timeout", "kafka.session_timeout is %s: set a positive duration, for example 45s", o.SessionTimeout)
	case o.RebalanceTimeout < time.Millisecond:
		return core.SetupKeyf("kafka.rebalance_timeout", "kafka.rebalance_timeout is %s: set a positive duration, for example 60s", o.RebalanceTimeout)
	}
	if ladder, err := o.ladder(); err != nil {
		return core.Setupf("%v: write delay_tiers as a list like [10s, 1m, 10m]", err)
	} else if smallest := ladder.Steps()[0]; smallest > maxSmallestTier {
		return core.Setupf("the smallest of delay_tiers is %s: shorter delays wait in memory; add a tier of at most %s", units.FormatDuration(smallest), units.FormatDuration(maxSmallestTier))
	}
	if key, problem, ok := o.topicsProblem(); ok {
		return core.SetupKeyf(key, "%s %s", key, problem)
	}
	return o.validateShare()
}

// validateShare rejects the options that apply only to consumer groups.
func (o Options) validateShare() error {
	if o.Mode != ModeShare {
		return nil
	}
	switch {
	case o.RetryOrder == core.RetryStrict:
		return core.SetupKeyf("kafka.retry_order", "kafka.retry_order cannot be strict with mode: share, which keeps no order: leave it out, or use mode: group")
	case o.Start.time() != nil:
		return core.SetupKeyf("kafka.start", "kafka.start cannot be a time with mode: share: use earliest or latest, or use mode: group")
	case o.Protocol == ProtocolNext:
		return core.SetupKeyf("kafka.protocol", "kafka.protocol applies only to consumer groups: leave it out with mode: share, or use mode: group")
	case o.StaticID != "":
		return core.SetupKeyf("kafka.static_id", "kafka.static_id applies only to consumer groups: leave it out with mode: share, or use mode: group")
	}
	return nil
}

func (o Options) ladder() (tier.Ladder, error) {
	if len(o.DelayTiers) == 0 {
		return tier.NewLadder(delaytiers.Default())
	}
	return tier.NewLadder(o.DelayTiers)
}
