package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

var _ transport.Drainer = (*Driver)(nil)

// Drain implements transport.Drainer. It commits the group's offsets without joining
// the group, which Kafka allows only while the group has no members. Records stay in
// the job topic for other groups.
func (d *Driver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	t, err := d.topologyOf(b)
	if err != nil {
		return err
	}
	if t.options.Mode == ModeShare {
		return core.Setupf("jobs cannot be moved out of process %s: with kafka.mode: share, Kafka does not tell which records are finished", b.Process)
	}
	client, err := d.openClient(b, "move")
	if err != nil {
		return err
	}
	defer client.Close()
	run := &drain{
		member: &member{source: &source{driver: d, topology: t, binding: b}, client: client, spent: map[*partition]int64{}},
		adm:    kadm.NewClient(client), store: store, left: cmp.Or(limit, math.MaxInt),
	}
	names, err := run.prepare(ctx)
	for i := 0; err == nil && i < len(names) && run.left > 0; i++ {
		err = run.topic(ctx, names[i])
	}
	run.trim(ctx)
	return err
}

// drain is one call of Drain. It reads and writes commits through a member that never
// joins, on a single goroutine.
type drain struct {
	*member
	adm   *kadm.Client
	store func([]transport.StoredJob) error
	left  int
}

// prepare checks that the group is empty, reads its commits and returns its topics.
func (d *drain) prepare(ctx context.Context) ([]string, error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	t := d.source.topology
	if err := d.requireEmptyGroup(ctx); err != nil {
		return nil, err
	}
	commits, err := cluster.Commits(ctx, d.adm, t.Group)
	if err = cmp.Or(err, commits.Error()); err != nil {
		return nil, cluster.Wrap("read the commits of group "+t.Group, err)
	}
	d.fetched = map[string]map[int32]committed{}
	for topic, parts := range commits {
		d.fetched[topic] = map[int32]committed{}
		for number, c := range parts {
			if c.At >= 0 {
				d.fetched[topic][number] = committed{offset: c.At, epoch: c.LeaderEpoch, metadata: c.Metadata}
			}
		}
	}
	existing, err := t.Existing(ctx, d.adm, true)
	names := t.Consumed(existing)
	if t.options.Start == StartLatest && len(d.fetched[t.Topic]) == 0 {
		names = names[1:] // a worker would skip the job topic's records too
	}
	return names, err
}

func (d *drain) requireEmptyGroup(ctx context.Context) error {
	name := d.source.topology.Group
	classic, err := describeGroup(ctx, d.adm, name)
	if err != nil {
		return err
	}
	// Older brokers fail this request; they have no groups of protocol next.
	next, _ := d.adm.DescribeConsumerGroups(ctx, name)
	if len(classic.Members)+len(next[name].Members) > 0 {
		return fmt.Errorf("group %s has members: stop its workers first; a crashed or static member stays until kafka.session_timeout has passed", name)
	}
	return nil
}

// describeGroup describes a classic group. A group that does not exist has no members.
func describeGroup(ctx context.Context, adm *kadm.Client, name string) (group kadm.DescribedGroup, err error) {
	err = cluster.RetryCoordinator(ctx, func() error {
		groups, err := adm.DescribeGroups(ctx, name)
		group = groups[name]
		return cmp.Or(err, group.Err)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	return group, cluster.Wrap("describe group "+name, err)
}

// topic moves the unfinished records that a topic has now.
func (d *drain) topic(ctx context.Context, name string) error {
	bounds, err := cluster.BoundsOf(ctx, d.adm, name)
	if err != nil || maps.Equal(bounds.Start, bounds.End) {
		return err
	}
	parts, err := d.partitions(ctx, name, bounds)
	if err != nil {
		return err
	}
	for number, p := range parts {
		bounds.Start[number] = p.next
	}
	b := d.source.binding
	reader, err := d.source.driver.clusterOf(b).OpenReader(b, name, bounds.Start, bounds.End)
	if err != nil {
		return err
	}
	defer reader.Close()
	for len(reader.Next) > 0 && d.left > 0 {
		records, err := reader.Read(ctx)
		if err == nil {
			err = d.batch(ctx, parts, records)
		}
		if err != nil {
			return err
		}
	}
	for number, p := range parts {
		if end := bounds.End[number]; d.left > 0 && p.next < end { // transaction markers
			p.finish(p.next, end)
		}
	}
	return d.commitOffsets(ctx, parts)
}

// partitions restores the state of a topic's partitions from their commits.
func (d *drain) partitions(ctx context.Context, topic string, bounds cluster.Bounds) (map[int32]*partition, error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	numbers := map[int32]kgo.Offset{}
	for number := range bounds.End {
		numbers[number] = kgo.Offset{}
	}
	logs, err := d.lookAtLogs(ctx, map[string]map[int32]kgo.Offset{topic: numbers}, d.fetched)
	if err != nil {
		return nil, err
	}
	parts := map[int32]*partition{}
	for number, log := range logs[topic] {
		p := newPartition(d.member, topic, number)
		p.topicID, p.progress.Base = log.id, log.start
		if commit, has := d.fetched[topic][number]; has {
			d.resume(p, commit, log)
		}
		p.next, parts[number] = p.progress.Base, p
	}
	return parts, nil
}

// batch stores the unfinished ones of records and then commits them.
func (d *drain) batch(ctx context.Context, parts map[int32]*partition, records []*kgo.Record) error {
	var jobs []transport.StoredJob
	for _, r := range records {
		if len(jobs) == d.left {
			break
		}
		p := parts[r.Partition]
		if e := p.read(r); e != nil {
			jobs = append(jobs, e.stored())
			p.epoch = max(p.epoch, r.LeaderEpoch)
			p.finish(r.Offset, r.Offset+1)
		}
	}
	if len(jobs) == 0 {
		return nil
	}
	if err := d.store(jobs); err != nil {
		return err
	}
	d.left -= len(jobs)
	return d.commitOffsets(ctx, parts)
}

// commitOffsets ignores cancellation, which would duplicate a batch that is stored.
func (d *drain) commitOffsets(ctx context.Context, parts map[int32]*partition) error {
	ctx, cancel := cluster.WithTimeout(context.WithoutCancel(ctx))
	defer cancel()
	commits, group := kadm.Offsets{}, d.source.topology.Group
	for _, p := range parts {
		if p.changed {
			snap := p.snapshotLocked(true)
			commits.Add(kadm.Offset{Topic: p.topic, Partition: p.number, At: snap.offset.Offset, LeaderEpoch: p.epoch, Metadata: snap.text})
		}
	}
	if len(commits) == 0 {
		return nil
	}
	if err := d.adm.CommitAllOffsets(ctx, group, commits); err != nil {
		return cluster.Wrap("commit the moved jobs of group "+group+", which must have no members", err)
	}
	for _, p := range parts {
		if p.kind != kindJobs {
			d.spent[p] = p.progress.Base
		}
	}
	return nil
}

// stored returns the entry's job. A retry that is held in place gets its attempt and
// due time from the commit metadata.
func (e *entry) stored() transport.StoredJob {
	stored := transport.StoredJob{Body: e.record.Value, ID: e.JobID(), Key: string(e.record.Key), Due: message.Due(e.record)}
	if e.hold != nil {
		stored.Due = time.UnixMilli(e.hold.Due)
		if job, err := core.DecodeAny(stored.Body); err == nil {
			job.Attempt = e.hold.Attempt
			stored.Body = job.Append(nil)
		}
	}
	return stored
}
