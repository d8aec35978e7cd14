package testkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// opTimeout limits each operation of Access. A cluster needs seconds to recover from a lost
// node.
const opTimeout = time.Minute

// Access gives tests direct access to a broker or cluster. It is safe for concurrent use.
type Access struct {
	seeds []string
	names atomic.Int64 // counts calls of Name
}

func newAccess(seeds ...string) *Access { return &Access{seeds: seeds} }

// Seeds returns the bootstrap servers as host:port.
func (a *Access) Seeds() []string { return slices.Clone(a.seeds) }

// Name returns a unique topic or group name that starts with the test's name.
func (a *Access) Name(t testing.TB) string {
	readable := strings.Map(func(r rune) rune {
		isDigit := '0' <= r && r <= '9'
		isLower := 'a' <= r && r <= 'z'
		isUpper := 'A' <= r && r <= 'Z'
		if r < 0x80 && (r == '-' || r == '_' || isDigit || isLower || isUpper) {
			return r
		}
		return '-'
	}, t.Name())
	return fmt.Sprintf("%s-%s-%d", readable[:min(len(readable), 90)], testserver.RunID, a.names.Add(1))
}

// Client returns a client with acks=all that is closed when the test ends.
func (a *Access) Client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := a.open(opts...)
	if err != nil {
		t.Fatalf("create a Kafka client: %v", err)
	}
	t.Cleanup(client.CloseAllowingRebalance)
	return client
}

// open returns a client that sees topic changes at once, instead of caching metadata for 5
// seconds, and retries topics that a broker does not know yet.
func (a *Access) open(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(a.seeds...), kgo.MetadataMinAge(10 * time.Millisecond), kgo.UnknownTopicRetries(-1),
	}, opts...)...)
}

// Admin returns an admin client that is closed when the test ends.
func (a *Access) Admin(t testing.TB) *kadm.Client {
	t.Helper()
	return kadm.NewClient(a.Client(t))
}

// Topic creates a topic and returns its unique name. Each config has the form key=value.
func (a *Access) Topic(t testing.TB, partitions int32, configs ...string) string {
	t.Helper()
	name := a.Name(t)
	a.AddTopic(t, name, partitions, configs...)
	return name
}

// AddTopic creates a topic with the default replication factor and waits for its leaders.
func (a *Access) AddTopic(t testing.TB, name string, partitions int32, configs ...string) {
	t.Helper()
	a.do(t, "create topic "+name, func(ctx context.Context, client *kgo.Client) error {
		return createTopic(ctx, kadm.NewClient(client), name, partitions, configs)
	})
}

// EnsureTopic is AddTopic for a topic that a running host may create first.
func (a *Access) EnsureTopic(t testing.TB, name string, partitions int32, configs ...string) {
	t.Helper()
	a.do(t, "create topic "+name, func(ctx context.Context, client *kgo.Client) error {
		err := createTopic(ctx, kadm.NewClient(client), name, partitions, configs)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

func createTopic(ctx context.Context, admin *kadm.Client, name string, partitions int32, configs []string) error {
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	created, err := admin.CreateTopic(ctx, partitions, -1, values, name)
	if err != nil {
		return err
	}
	for {
		found, err := admin.ListTopics(ctx, name)
		if err != nil {
			return err
		}
		led := 0
		for _, p := range found[name].Partitions {
			// The id rules out a deleted topic of the same name.
			if p.Err == nil && p.Leader >= 0 && found[name].ID == created.ID {
				led++
			}
		}
		if led == int(partitions) {
			return nil
		}
		if err := pause(ctx); err != nil {
			return fmt.Errorf("%d of %d partitions have a leader: %w", led, partitions, err)
		}
	}
}

// Produce partitions the records by key and waits until all are acknowledged.
func (a *Access) Produce(t testing.TB, records ...*kgo.Record) {
	t.Helper()
	a.do(t, "produce", func(ctx context.Context, client *kgo.Client) error {
		return client.ProduceSync(ctx, records...).FirstErr()
	})
}

// Committed returns the committed offsets of a group.
func (a *Access) Committed(t testing.TB, group string) kadm.OffsetResponses {
	t.Helper()
	var committed kadm.OffsetResponses
	a.do(t, "read the offsets of group "+group, func(ctx context.Context, client *kgo.Client) (err error) {
		committed, err = kadm.NewClient(client).FetchOffsets(ctx, group)
		return cmp.Or(err, committed.Error())
	})
	return committed
}

// SetTopicConfig changes a topic config and waits until the broker reports the new value.
func (a *Access) SetTopicConfig(t testing.TB, topic, key, value string) {
	t.Helper()
	a.do(t, fmt.Sprintf("set %s of topic %s", key, topic), func(ctx context.Context, client *kgo.Client) error {
		change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}
		changed, err := kadm.NewClient(client).AlterTopicConfigs(ctx, change, topic)
		if err == nil {
			err = changed[0].Err
		}
		for err == nil && a.TopicConfigs(t, topic)[key] != value {
			err = pause(ctx)
		}
		return err
	})
}

// TopicConfigs returns a topic's effective configs, including defaults.
func (a *Access) TopicConfigs(t testing.TB, topic string) map[string]string {
	t.Helper()
	values := map[string]string{}
	a.do(t, "read the configs of topic "+topic, func(ctx context.Context, client *kgo.Client) error {
		found, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, topic)
		if err != nil {
			return err
		}
		for _, resource := range found {
			if resource.Err != nil {
				return resource.Err
			}
			for _, config := range resource.Configs {
				values[config.Key] = config.MaybeValue()
			}
		}
		return nil
	})
	return values
}

// leader waits until the partition has a leader and returns its node id.
func (a *Access) leader(t testing.TB, topic string, partition int32) int32 {
	t.Helper()
	leader := int32(-1)
	a.do(t, fmt.Sprintf("find the leader of %s/%d", topic, partition), func(ctx context.Context, client *kgo.Client) error {
		for {
			found, err := kadm.NewClient(client).ListTopics(ctx, topic)
			if err != nil {
				return err
			}
			p, ok := found[topic].Partitions[partition]
			if ok && p.Leader >= 0 {
				leader = p.Leader
				return nil
			}
			if err := pause(ctx); err != nil {
				return err
			}
		}
	})
	return leader
}

// coordinator waits until the group has a coordinator and returns its node id.
func (a *Access) coordinator(t testing.TB, group string) int32 {
	t.Helper()
	coordinator := int32(-1)
	a.do(t, "find the coordinator of group "+group, func(ctx context.Context, client *kgo.Client) error {
		for {
			found := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
			if found.Err == nil {
				coordinator = found.NodeID
				return nil
			}
			if !kerr.IsRetriable(found.Err) {
				return found.Err
			}
			if err := pause(ctx); err != nil {
				return err
			}
		}
	})
	return coordinator
}

// Lead makes a node the preferred and current leader of all partitions of a topic. All replicas
// must be running.
func (a *Access) Lead(t testing.TB, topic string, node int32) {
	t.Helper()
	a.do(t, fmt.Sprintf("make node %d the leader of %s", node, topic), func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		found, err := admin.ListTopics(ctx, topic)
		if err != nil {
			return err
		}
		var assign kadm.AlterPartitionAssignmentsReq
		for number, p := range found[topic].Partitions {
			others := slices.DeleteFunc(p.Replicas, func(id int32) bool { return id == node })
			assign.Assign(topic, number, append([]int32{node}, others...))
		}
		assigned, err := admin.AlterPartitionAssignments(ctx, assign)
		if err := cmp.Or(err, assigned.Error()); err != nil {
			return err
		}
		return awaitLeader(ctx, admin, topic, node)
	})
}

// awaitLeader triggers preferred leader elections until node leads every partition.
func awaitLeader(ctx context.Context, admin *kadm.Client, topic string, node int32) error {
	for {
		found, err := admin.ListTopics(ctx, topic)
		if err != nil {
			return err
		}
		elect, led := kadm.TopicsSet{}, true
		for number, p := range found[topic].Partitions {
			elect.Add(topic, number)
			led = led && p.Leader == node
		}
		if led {
			return nil
		}
		if _, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, elect); err != nil {
			return err
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// AwaitInSync waits until every replica is in sync, after which another node can be stopped.
func (a *Access) AwaitInSync(t testing.TB) {
	t.Helper()
	a.do(t, "wait until all replicas are in sync", func(ctx context.Context, client *kgo.Client) error {
		for {
			found, err := kadm.NewClient(client).ListTopicsWithInternal(ctx)
			if err != nil {
				return err
			}
			behind := 0
			found.EachPartition(func(p kadm.PartitionDetail) {
				if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
					behind++
				}
			})
			if behind == 0 {
				return nil
			}
			if err := pause(ctx); err != nil {
				return fmt.Errorf("%d partitions are under-replicated: %w", behind, err)
			}
		}
	})
}

// do calls f with a temporary client and fails the test on an error.
func (a *Access) do(t testing.TB, what string, f func(context.Context, *kgo.Client) error, opts ...kgo.Opt) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	client, err := a.open(opts...)
	if err == nil {
		defer client.Close()
		err = f(ctx, client)
	}
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// pause waits for one polling interval.
func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(20 * time.Millisecond):
		return nil
	}
}
