package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// begin makes it durable where a group that has committed nothing begins with start: latest,
// and returns where partitions without a commit begin from then on. The end of every partition
// is committed before the first member joins, after which the broker allows it to members alone:
// so whatever a partition has that is added later came after the group, and is run.
func (d *Driver) begin(ctx context.Context, b core.Binding, t topology) (Start, error) {
	if t.options.Start != StartLatest {
		return t.options.Start, nil
	}
	client, err := d.openClient(b, "admin")
	if err != nil {
		return "", err
	}
	defer client.Close()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	adm := kadm.NewClient(client)
	doing := "store where group " + t.Group + " begins"
	begun, err := t.hasBegun(ctx, adm)
	for kerr.IsRetriable(err) && cluster.Sleep(ctx, cluster.MetadataMinAge) { // the first group of a broker waits for its coordinator
		begun, err = t.hasBegun(ctx, adm)
	}
	if err != nil || begun {
		return StartEarliest, cluster.Wrap(doing, err)
	}
	ends, err := adm.ListEndOffsets(ctx, t.Topic)
	if err == nil {
		err = ends.Error()
	}
	if err == nil {
		err = t.warnSkipped(ctx, adm, b.Logger, ends.Offsets())
	}
	if err == nil {
		begins := kadm.Offsets{}
		ends.Each(func(end kadm.ListedOffset) {
			text, _ := (&offsets.Metadata{}).Encode(end.Offset)
			begins.Add(kadm.Offset{Topic: end.Topic, Partition: end.Partition, At: end.Offset, LeaderEpoch: end.LeaderEpoch, Metadata: text})
		})
		err = adm.CommitAllOffsets(ctx, t.Group, begins)
	}
	if !errors.Is(err, kerr.UnknownMemberID) {
		return StartEarliest, cluster.Wrap(doing, err)
	}
	// It has members: another process was quicker, or they are of another program.
	if begun, err = t.hasBegun(ctx, adm); err != nil || begun {
		return StartEarliest, cluster.Wrap(doing, err)
	}
	return StartLatest, nil
}

// hasBegun says whether the group has committed anything of the jobs' topic.
func (t topology) hasBegun(ctx context.Context, adm *kadm.Client) (begun bool, err error) {
	known, err := adm.FetchOffsetsForTopics(ctx, t.Group, t.Topic)
	known.Each(func(o kadm.OffsetResponse) { begun = begun || o.At >= 0 })
	return begun, err
}
