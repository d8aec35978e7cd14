package kafka_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// harness connects each driver to the shared broker through its own proxy.
type harness struct {
	server *testkafka.Server
	variant
	admin  *kadm.Client
	client *kgo.Client
}

// osProcess is the driver of one simulated worker process.
type osProcess struct {
	*kafka.Driver
	proxy *testkafka.Proxy
	keys  bool // give every job a key
}

func (p *osProcess) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	port, err := p.Driver.OpenPublisher(ctx, b)
	if err != nil || !p.keys {
		return port, err
	}
	return keyed{port}, nil
}

// keyed gives each job without a key a distinct one, even if job ids repeat.
type keyed struct{ core.PublishPort }

func (k keyed) Publish(ctx context.Context, msgs []core.Message) []error {
	msgs = slices.Clone(msgs)
	for i := range msgs {
		msgs[i].Key = cmp.Or(msgs[i].Key, fmt.Sprint(msgs[i].ID, " ", i))
	}
	return k.PublishPort.Publish(ctx, msgs)
}

func (p *osProcess) setDown(down bool) {
	p.proxy.Refuse(down)
	if down {
		p.proxy.Cut()
	}
}

// kitTiers make some of the kit's delays pass through a tier.
var kitTiers = []time.Duration{250 * time.Millisecond, time.Hour}

// kitPartitions equals the kit's concurrency, because one case expects every slot to be busy.
const kitPartitions = 4

const (
	// kitLock is shorter than the kit's long jobs, so locks must be renewed.
	kitLock = 5 * time.Second
	// kitRebalance gives jobs 7 seconds to drain, longer than a KIP-848 member takes to join.
	kitRebalance = 14 * time.Second
)

func (h *harness) Binding(t testing.TB) core.Binding {
	testserver.Admit(t)
	topic := h.server.Name(t)
	name := topic[max(len(topic)-60, 0):]
	if h.protocol == kafka.ProtocolNext {
		testqueue.ShortSessions(t, h.client, name)
	}
	partitions := kitPartitions
	if h.mode == kafka.ModeShare { // with several partitions, two members might not share any
		partitions = 1
		testqueue.SetGroupConfig(t, h.client, name, "share.record.lock.duration.ms", strconv.Itoa(int(kitLock.Milliseconds())))
	}
	return core.Binding{Queue: topic, Ordering: h.ordering, Options: kafka.Options{
		Group: name, Partitions: partitions, Protocol: h.protocol, RetryOrder: h.retryOrder, Mode: h.mode, DelayTiers: kitTiers,
		SessionTimeout: testqueue.ShortSession, RebalanceTimeout: kitRebalance,
	}}
}

func (h *harness) Open(t testing.TB) core.Driver {
	d, proxy := testqueue.NewDriver(t, h.server, kafka.Options{})
	return &osProcess{Driver: d, proxy: proxy, keys: h.retryOrder == core.RetryStrict}
}

// Crash disconnects a driver. The group evicts its members after the session timeout.
func (h *harness) Crash(_ testing.TB, d core.Driver) { d.(*osProcess).setDown(true) }

func (h *harness) Cut(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Cut() }

func (h *harness) Freeze(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Stall(testproxy.ToServer) }

func (h *harness) Thaw(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Resume(testproxy.ToServer) }

func (h *harness) Down(_ testing.TB, d core.Driver) { d.(*osProcess).setDown(true) }

func (h *harness) Up(_ testing.TB, d core.Driver) { d.(*osProcess).setDown(false) }

// AwaitBalanced waits for the second round of a cooperative rebalance. A new member is ready after
// the first, in which the others only learn which partitions to give up.
func (h *harness) AwaitBalanced(t testing.TB, b core.Binding) {
	if h.mode == kafka.ModeShare || h.protocol == kafka.ProtocolNext { // such a member waits for its partitions
		return
	}
	set := new(kafka.Driver).ConfigOf(t, b)
	testqueue.Eventually(t, "every partition has an owner", func() bool {
		described, err := cluster.DescribeGroup(t.Context(), testqueue.AdminOf(h.client), set.Group)
		assigned := described.AssignedPartitions()[set.Topic]
		return err == nil && described.State == "Stable" && len(assigned) == kitPartitions
	})
}

// Held reads the unfinished records and the dead letters.
func (h *harness) Held(t testing.TB, b core.Binding) drivertest.Held {
	var held drivertest.Held
	set := new(kafka.Driver).ConfigOf(t, b)
	// Commits are read first, so a job that changes topic meanwhile is not missed.
	commits := h.server.Committed(t, set.ConsumerGroup())
	ends, err := h.admin.ListEndOffsets(t.Context(), set.Owned()...)
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range append(set.Retries(), set.Topic) {
		if allCommitted(commits, ends[topic]) {
			continue // saves reading the topic
		}
		var shared testkafka.ShareState
		if topic == set.Topic && h.mode == kafka.ModeShare {
			shared = h.server.ShareState(t, set.Group, topic)
		}
		for _, r := range h.server.Records(t, topic) {
			p, due := offsets.Progress{}, message.Due(r)
			if commit, has := commits.Lookup(r.Topic, r.Partition); has && commit.At >= 0 {
				p.Base = commit.At
				if meta, err := offsets.Decode(commit.Metadata, commit.At); err == nil {
					p.Finished = meta.Finished
					if held := meta.Retries.Of(r.Offset); held != nil {
						due = time.UnixMilli(held.Due)
					}
				}
			}
			switch {
			case p.IsFinished(r.Offset), shared.Has(r):
			case due.After(time.Now()):
				held.Delayed = append(held.Delayed, r.Value)
			default:
				held.Ready = append(held.Ready, r.Value)
			}
		}
	}
	if _, exists := ends.Lookup(set.Dead(), 0); exists {
		for _, r := range h.server.Records(t, set.Dead()) {
			held.Dead = append(held.Dead, deadRecord(r))
		}
	}
	return held
}

func allCommitted(commits kadm.OffsetResponses, ends map[int32]kadm.ListedOffset) bool {
	for number, end := range ends {
		if end.Offset > 0 {
			if commit, has := commits.Lookup(end.Topic, number); !has || commit.At < end.Offset {
				return false
			}
		}
	}
	return true
}

func deadRecord(m *kgo.Record) core.DeadRecord {
	text := func(name string) string {
		value, _ := message.Header(m, name)
		return value
	}
	r := core.DeadRecord{
		Error: text(message.HeaderError), Reason: text(message.HeaderReason), Queue: text(message.HeaderQueue), Process: text(message.HeaderProcess),
		Transport: text(message.HeaderTransport), Source: text(message.HeaderOrigin), At: time.Unix(message.IntHeader(m, message.HeaderAt), 0),
	}
	j, err := core.Decode(m.Value)
	if err != nil {
		r.Raw = m.Value
		return r
	}
	r.Job = j
	return r
}

func (h *harness) Limits() drivertest.Limits {
	limits := drivertest.Limits{Late: 2 * time.Second, Recovery: 20 * time.Second, Prefetch: 32, Patience: testqueue.Timeout}
	if h.mode == kafka.ModeShare {
		limits.Prefetch, limits.Unordered = 4, true // one more fetch
	}
	return limits
}

var (
	_ drivertest.Harness  = (*harness)(nil)
	_ drivertest.Cutter   = (*harness)(nil)
	_ drivertest.Outage   = (*harness)(nil)
	_ drivertest.Balancer = (*harness)(nil)
)

// variant is a combination of options.
type variant struct {
	mode       kafka.Mode
	protocol   kafka.Protocol
	ordering   core.Ordering
	retryOrder core.RetryOrder
}

// variants covers each protocol, retry order and mode once, or every combination for
// CONSUMER_ACCEPTANCE=full. Strict order by partition is left out, because the kit needs more
// than one job of a partition in flight.
func variants() (all []variant) {
	ofShare := variant{kafka.ModeShare, kafka.ProtocolClassic, core.OrderingNone, core.RetryRelaxed}
	if os.Getenv("CONSUMER_ACCEPTANCE") != "full" {
		return []variant{{kafka.ModeGroup, kafka.ProtocolClassic, core.OrderingKey, core.RetryRelaxed}, {kafka.ModeGroup, kafka.ProtocolNext, core.OrderingKey, core.RetryStrict}, ofShare}
	}
	for _, protocol := range []kafka.Protocol{kafka.ProtocolClassic, kafka.ProtocolNext} {
		for _, ordering := range []core.Ordering{core.OrderingKey, core.OrderingPartition, core.OrderingNone} {
			all = append(all, variant{kafka.ModeGroup, protocol, ordering, core.RetryRelaxed})
		}
		all = append(all, variant{kafka.ModeGroup, protocol, core.OrderingKey, core.RetryStrict})
	}
	return append(all, ofShare)
}

func TestConformance(t *testing.T) {
	t.Parallel()
	for i, v := range variants() {
		t.Run(fmt.Sprintf("%s %s %s %s", v.mode, v.protocol, v.ordering, v.retryOrder), func(t *testing.T) {
			t.Parallel()
			if i > 0 {
				testenv.Full(t)
			}
			server := testqueue.Server(t)
			client := server.Client(t)
			if v.mode == kafka.ModeShare {
				testqueue.RequireShareGroups(t, client)
			}
			drivertest.Run(t, &harness{server: server, variant: v, client: client, admin: kadm.NewClient(client)})
		})
	}
}
