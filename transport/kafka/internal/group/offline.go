package group

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// offline finds the unfinished records of a group through a member that never joins. It runs on a
// single goroutine and needs no lock. A caller that commits must call close.
type offline struct {
	*member
	adm       *cluster.Admin
	positions kadm.Offsets
	existing  kadm.TopicDetails
	state     *saved.State // nil unless the jobs are to be moved
	// guest is nil unless a commit needs a membership; see guest.go.
	guest      *kgo.Client
	abortGuest context.CancelFunc
}

// newOffline returns a value that needs describe.
func newOffline(cfg *queue.Config, adm *cluster.Admin) *offline {
	m := &member{source: &Source{cfg: cfg, log: cfg.Binding.Logger}, client: adm.Raw, committed: committedOffsets{}, trimOffsets: map[*partition]int64{}}
	return &offline{member: m, adm: adm}
}

// describe reads the group's offsets and lists the topics.
func (o *offline) describe(ctx context.Context) (err error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	cfg := o.source.cfg
	o.positions, err = cfg.Positions(ctx, o.adm)
	if err != nil {
		return cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
	}
	o.positions.Each(func(c kadm.Offset) { o.committed[topicPartition{c.Topic, c.Partition}] = c })
	o.existing, err = cfg.Existing(ctx, o.adm, topics.Search{Tiers: true})
	return err
}

// backlog is the unfinished part of a topic.
type backlog struct {
	topic          string
	parts          map[int32]*partition
	cluster.Bounds // Start is where each partition's unfinished records begin
	// newest makes peek show the last records instead of the first.
	newest bool
}

// backlogOf restores the state of a topic's partitions from their commits. An empty topic has none.
func (o *offline) backlogOf(ctx context.Context, topic string) (*backlog, error) {
	bounds, err := cluster.BoundsOf(ctx, o.adm, topic)
	b := &backlog{topic: topic, parts: map[int32]*partition{}, Bounds: bounds}
	if err != nil || maps.Equal(bounds.Start, bounds.End) {
		return b, err
	}
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	logs, err := o.describeLogs(ctx, map[string][]int32{topic: slices.Collect(maps.Keys(bounds.End))}, o.committed)
	for tp, log := range logs {
		p := newPartition(o.member, tp, log.topicID)
		p.progress.Base = log.start
		if commit, ok := o.committed[tp]; ok {
			p.restore(commit, log)
		}
		if len(p.retries) > 0 && o.state != nil {
			p.checkpoints = o.state.Checkpoints
		}
		p.next = p.progress.Base
		b.Start[tp.number] = p.next
		b.parts[tp.number] = p
	}
	cfg := o.source.cfg
	if err != nil || !cfg.StartsLate(topic, o.positions) {
		return b, err
	}
	starts, err := cfg.StartOffsets(ctx, o.adm, topic)
	b.moveTo(starts[topic])
	return b, err
}

// moveTo takes the records before the offsets as finished, and all later ones as new.
func (b *backlog) moveTo(starts map[int32]kadm.ListedOffset) {
	for number, p := range b.parts {
		p.progress = offsets.Progress{Base: starts[number].Offset}
		p.retries = nil
		p.next = p.progress.Base
		b.Start[number] = p.next
	}
}

func (o *offline) newReader(b *backlog) *cluster.Reader {
	return o.adm.NewReader(b.topic, b.Start, b.End)
}

// stored returns the entry's job. An in-place retry gets its due time from the commit metadata, and
// its attempt too if the record is an envelope.
func (e *entry) stored() transport.StoredJob {
	d := e.delivery()
	message.Describe(d, e.record)
	stored := transport.StoredJob{
		Body: d.Body, ID: e.JobID(), Key: d.Key, Due: e.due(), Ref: d.Ref, Headers: d.Headers,
		Route: d.Route, Timestamp: d.Timestamp, Properties: d.Properties, Foreign: d.Foreign, Attempt: d.Attempt,
	}
	if e.retry != nil && !e.foreign {
		if job, err := core.DecodeAny(stored.Body); err == nil {
			job.Attempt = e.retry.Attempt
			if checkpoint := e.storedCheckpoint(); checkpoint != nil {
				job = job.WithCheckpoint(*checkpoint)
			}
			stored.Body = job.Append(nil)
		}
	}
	return stored
}
