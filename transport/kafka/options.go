package kafka

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
)

// Declare says what the driver does about topics at start.
type Declare string

const (
	// DeclareAuto creates the topics that are missing.
	DeclareAuto Declare = "auto"
	// DeclarePassive checks that they exist.
	DeclarePassive Declare = "passive"
	// DeclareNone neither creates nor checks, but wants a topic to read or write.
	DeclareNone Declare = "none"
)

// Start says where a group without a commit begins.
type Start string

// The places to begin. Retry topics are always read from their beginning.
const (
	StartEarliest Start = "earliest"
	StartLatest   Start = "latest"
)

// RetryOrder says what a retry does to the later records of its key.
type RetryOrder string

const (
	// RetryRelaxed lets them go on.
	RetryRelaxed RetryOrder = "relaxed"
	// RetryStrict lets them wait for the retry. It needs an ordering.
	RetryStrict RetryOrder = "strict"
)

// Protocol is how the group shares out partitions.
type Protocol string

const (
	// ProtocolClassic is the cooperative rebalance that every broker has.
	ProtocolClassic Protocol = "classic"
	// ProtocolNext is KIP-848, where the broker assigns; from Kafka 4.0.
	ProtocolNext Protocol = "next"
)

// Mode is how records are shared out.
type Mode string

const (
	// ModeGroup is a consumer group: a partition has one owner.
	ModeGroup Mode = "group"
	// ModeShare is a share group (KIP-932): records are handed out one by one.
	ModeShare Mode = "share"
)

// Options of a process on Kafka. Zero fields take the stated defaults.
type Options struct {
	Group       string     // default: the process's name; no dot in it
	Start       Start      // default earliest
	Declare     Declare    // default auto
	Partitions  int        // of topics that are created; default: the broker's
	Replication int        // of topics that are created; default: 3, or as many as there are brokers
	RetryOrder  RetryOrder // default relaxed
	// Window is how many unfinished records of a partition are held; default 2000.
	// Finished ones above a gap do not count.
	Window   int
	Protocol Protocol // default classic
	Mode     Mode     // default group
	// StaticID keeps a member's partitions over a restart; replicas add their number.
	// Default "": none.
	StaticID string
	// SessionTimeout is how long a vanished member keeps its partitions; default 45s.
	// With protocol next another one than the default is set as a config of the group, within
	// the broker's bounds; see session.go.
	SessionTimeout time.Duration
	// RebalanceTimeout is how long a rebalance waits for a member; default 60s. Half of
	// it is for jobs to finish on partitions that go.
	RebalanceTimeout time.Duration
	DelayTiers       []time.Duration // default 10s, 1m, 10m, 1h, 24h

	TLS *tls.Config // for kafka+tls; default: the system's authorities; read by New alone

	// Compression of produced records: none, gzip, snappy, lz4 or zstd. The default is
	// snappy, and zstd for replays and for records that would otherwise be too large.
	Compression string
	// OAuth logs in with OAUTHBEARER instead of the URL's user and password.
	OAuth OAuth
	// SASL is any franz-go mechanism, such as AWS MSK IAM. It takes precedence over OAuth.
	SASL sasl.Mechanism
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
	o.RetryOrder = cmp.Or(o.RetryOrder, RetryRelaxed)
	o.Window = cmp.Or(o.Window, 2000)
	o.Protocol = cmp.Or(o.Protocol, ProtocolClassic)
	o.Mode = cmp.Or(o.Mode, ModeGroup)
	o.SessionTimeout = cmp.Or(o.SessionTimeout, defaultSession)
	o.RebalanceTimeout = cmp.Or(o.RebalanceTimeout, 60*time.Second)
	return o
}

const defaultSession = 45 * time.Second

// maxWindow bounds what is held of a partition, so that what is finished among it
// fits into a commit's metadata; see package offsets.
const maxWindow = 16_000

// maxNames is what topic and group may have together: a topic's name has at most 249
// characters, and the longest of ours adds ".retry." and a tier's name.
const maxNames = 230

// maxHeld is the most that the smallest tier may be: what is due sooner is held in
// memory.
const maxHeld = 10 * time.Minute

var (
	groupName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,120}$`)
	staticID  = regexp.MustCompile(`^[A-Za-z0-9._-]{1,200}$`)
)

func (o Options) check() error {
	switch _, knownCodec := codecOf(o.Compression); {
	case o.Compression != "" && !knownCodec:
		return core.Setupf("kafka.compression %q is unknown: use none, gzip, snappy, lz4 or zstd", o.Compression)
	case o.OAuth.TokenFile != "" && len(o.OAuth.TokenCommand) > 0:
		return core.Setupf("kafka.oauth has both token_file and token_command: remove one")
	case o.Group != "" && !groupName.MatchString(o.Group):
		return core.Setupf("kafka.group %q is no group's name: use 1 to 120 letters, digits, _ and -, without a dot", o.Group)
	case o.Start != StartEarliest && o.Start != StartLatest:
		return core.Setupf("kafka.start %q is unknown: use earliest or latest", o.Start)
	case o.Declare != DeclareAuto && o.Declare != DeclarePassive && o.Declare != DeclareNone:
		return core.Setupf("kafka.declare %q is unknown: use auto, passive or none", o.Declare)
	case o.Partitions < 0 || o.Partitions > 10_000:
		return core.Setupf("kafka.partitions is %d: set 1 to 10000, or 0 for the broker's default", o.Partitions)
	case o.Replication < 0 || o.Replication > 100:
		return core.Setupf("kafka.replication is %d: set 1 to 100, or 0 for the default", o.Replication)
	case o.RetryOrder != RetryRelaxed && o.RetryOrder != RetryStrict:
		return core.Setupf("kafka.retry_order %q is unknown: use relaxed or strict", o.RetryOrder)
	case o.Window < 1 || o.Window > maxWindow:
		return core.Setupf("kafka.window is %d: set 1 to %d", o.Window, maxWindow)
	case o.Protocol != ProtocolClassic && o.Protocol != ProtocolNext:
		return core.Setupf("kafka.protocol %q is unknown: use classic or next", o.Protocol)
	case o.Mode != ModeGroup && o.Mode != ModeShare:
		return core.Setupf("kafka.mode %q is unknown: use group or share", o.Mode)
	case o.StaticID != "" && !staticID.MatchString(o.StaticID):
		return core.Setupf("kafka.static_id %q is no id: use 1 to 200 letters, digits, dots, _ and -", o.StaticID)
	case o.SessionTimeout < time.Millisecond:
		return core.Setupf("kafka.session_timeout is %s: set a positive duration, for example 45s", o.SessionTimeout)
	case o.RebalanceTimeout < time.Millisecond:
		return core.Setupf("kafka.rebalance_timeout is %s: set a positive duration, for example 60s", o.RebalanceTimeout)
	}
	if ladder, err := o.ladder(); err != nil {
		return core.Setupf("%v: write delay_tiers as a list like [10s, 1m, 10m]", err)
	} else if smallest := ladder.Steps()[0]; smallest > maxHeld {
		return core.Setupf("the smallest of delay_tiers is %s: jobs with less to wait are held in memory; add one of at most %s", tier.Name(smallest), tier.Name(maxHeld))
	}
	return o.checkShare()
}

// checkShare refuses what share groups have no use for.
func (o Options) checkShare() error {
	switch {
	case o.Mode != ModeShare:
	case o.RetryOrder == RetryStrict:
		return core.Setupf("kafka.retry_order cannot be strict with mode: share, which keeps no order: leave it out, or use mode: group")
	case o.Protocol == ProtocolNext:
		return core.Setupf("kafka.protocol is of consumer groups: leave it out with mode: share, or use mode: group")
	case o.StaticID != "":
		return core.Setupf("kafka.static_id keeps partitions, which members of a share group do not own: leave it out with mode: share, or use mode: group")
	}
	return nil
}

// ladder is the one of delay_tiers.
func (o Options) ladder() (tier.Ladder, error) {
	if len(o.DelayTiers) == 0 {
		return tier.NewLadder(tier.Default())
	}
	return tier.NewLadder(o.DelayTiers)
}

// instanceOf is the static id of a replica; "" = none.
func (o Options) instanceOf(b core.Binding) string {
	if o.StaticID == "" {
		return ""
	}
	return fmt.Sprintf("%s-%d", o.StaticID, b.Replica)
}
