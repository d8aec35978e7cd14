// Package testqueue is the fixture of the driver's tests on a real broker. It is here and not in
// internal/testenv because it imports the driver's internal packages.
package testqueue

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Queue is a job topic with its own group.
type Queue struct {
	*testing.T
	Server              *testkafka.Server
	Topic               string
	Options             kafka.Options
	Ordering            core.Ordering
	RetryOrderIsAssumed bool
	Subscriber          core.Subscriber
	Subscribed          []core.Binding
	Decoder             core.Decoder // makes the queue foreign
	Client              *kgo.Client  // produces to the partition set in each record
	Admin               *kadm.Client
	Logs                *Log
	// LastDriver is the driver of the source that was opened last.
	LastDriver *kafka.Driver
}

// New creates a job topic. It skips the test outside the full tier.
func New(t *testing.T, partitions int32, o kafka.Options) *Queue {
	t.Helper()
	testenv.Full(t)
	return NewInAnyTier(t, partitions, o)
}

// NewInAnyTier is New for the few tests that the default tier runs too.
func NewInAnyTier(t *testing.T, partitions int32, o kafka.Options) *Queue {
	t.Helper()
	return NewOn(t, Server(t), partitions, o)
}

// NewOn is NewInAnyTier on the given server.
func NewOn(t *testing.T, server *testkafka.Server, partitions int32, o kafka.Options) *Queue {
	t.Helper()
	q := &Queue{T: t, Server: server, Topic: server.Topic(t, partitions), Options: o, Logs: &Log{}}
	if o.SessionTimeout == 0 {
		q.Options.SessionTimeout = 10 * time.Second
	}
	if o.RebalanceTimeout == 0 {
		q.Options.RebalanceTimeout = 4 * time.Second
	}
	if o.DelayTiers == nil {
		q.Options.DelayTiers = []time.Duration{time.Minute}
	}
	q.Options.Group = q.Topic[max(len(q.Topic)-60, 0):]
	q.Client = server.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	q.Admin = kadm.NewClient(q.Client)
	return q
}

// Topics returns the names of the queue's topics.
func (q *Queue) Topics() topics.Set {
	q.Helper()
	ladder, err := tier.NewLadder(q.Options.DelayTiers)
	if err != nil {
		q.Fatal(err)
	}
	return topics.Set{Topic: q.Topic, Group: q.Options.Group, Ladder: ladder}
}

// Binding returns a binding with 8 slots that logs to q.Logs.
func (q *Queue) Binding() core.Binding {
	b := core.Binding{Process: "job", Queue: q.Topic, Concurrency: 8, Ordering: q.Ordering, Logger: slog.New(slog.NewTextHandler(q.Logs, nil))}
	b.RetryOrderIsAssumed = q.RetryOrderIsAssumed
	b.Subscriber = q.Subscriber
	b.Topics = q.Subscribed
	return core.Parser{Decoder: q.Decoder}.Bind(b)
}

// NewDriver returns a new driver with q.Options.
func (q *Queue) NewDriver() *kafka.Driver {
	d, _ := NewDriver(q, q.Server, q.Options)
	return d
}

// Open opens a consumer group source on a new driver. It is closed when the test ends.
func (q *Queue) Open() (*group.Source, *Notices, *testkafka.Proxy) {
	q.Helper()
	return q.OpenWith(&Notices{})
}

// OpenWith is Open with the given notices.
func (q *Queue) OpenWith(n *Notices) (*group.Source, *Notices, *testkafka.Proxy) {
	q.Helper()
	s, proxy := q.OpenSource(n)
	return s.(*group.Source), n, proxy
}

// OpenSource is OpenWith for either type of group.
func (q *Queue) OpenSource(n core.Notices) (core.Source, *testkafka.Proxy) {
	q.Helper()
	d, proxy := NewDriver(q, q.Server, q.Options)
	s, err := d.OpenSource(q.Context(), q.Binding(), n)
	if err != nil {
		q.Fatal(err)
	}
	q.Cleanup(func() { q.Close(s) })
	q.LastDriver = d
	return s, proxy
}

// Close closes a source and ignores its error.
func (q *Queue) Close(s core.Source) {
	q.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	_ = s.Close(ctx) // fails after Crash
}

// Publisher opens a publisher that is closed when the test ends.
func (q *Queue) Publisher() core.PublishPort {
	q.Helper()
	p, err := q.NewDriver().OpenPublisher(q.Context(), q.Binding())
	if err != nil {
		q.Fatal(err)
	}
	q.Cleanup(func() { p.Close(context.Background()) })
	return p
}

// Inspect returns the stats as a driver without sources sees them.
func (q *Queue) Inspect() (core.QueueStats, error) {
	return q.NewDriver().Inspect(q.Context(), q.Binding())
}

// Committed returns the group's commit for a partition. Base is -1 if there is none.
func (q *Queue) Committed(topic string, partition int32) (offsets.Progress, *offsets.Metadata) {
	q.Helper()
	var all kadm.OffsetResponses
	Eventually(q, "the group coordinator responds", func() (ok bool) {
		var err error
		all, err = q.Admin.FetchOffsets(q.Context(), q.Topics().Group)
		return err == nil
	})
	commit, has := all.Lookup(topic, partition)
	if !has || commit.At < 0 {
		return offsets.Progress{Base: -1}, nil
	}
	meta, err := offsets.Decode(commit.Metadata, commit.At)
	if err != nil {
		q.Fatalf("the commit of %s/%d has the metadata %q", topic, partition, commit.Metadata)
	}
	return offsets.Progress{Base: commit.At, Finished: meta.Finished}, meta
}

// State reads the group's state topic.
func (q *Queue) State() *saved.State {
	q.Helper()
	state, err := saved.Read(q.Context(), new(cluster.Config).AdminOf(q.Client), q.Topics().State())
	testenv.Must(q.T, err)
	return state
}

// DeleteTopic deletes a topic and waits until it is gone from the metadata.
func (q *Queue) DeleteTopic(name string) {
	q.Helper()
	if _, err := q.Admin.DeleteTopic(q.Context(), name); err != nil {
		q.Fatal(err)
	}
	Eventually(q, "topic "+name+" is gone", func() bool {
		existing, err := q.Admin.ListTopics(q.Context(), name)
		return err == nil && !existing.Has(name)
	})
}
