package inspect

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// dueSample is how many unfinished records of a retry topic are read, about.
const dueSample = 2000

// dueRecords describes the records of retry topics whose time has come.
type dueRecords struct {
	count    int64
	earliest time.Time
}

// readDue counts the due records among the first of each retry topic that is behind. Only a member of the
// group moves them on, so it reads nothing while there is one. The count is a lower bound, also after an
// error. It uses half of ctx's remaining time at most, so that the other counts are still returned.
func readDue(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, lag groupLag) (due dueRecords) {
	if len(lag.retriesBehind) == 0 {
		return due
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	group, err := cluster.DescribeGroup(ctx, adm, cfg.ConsumerGroup())
	if err == nil && len(group.Members) > 0 {
		return due
	}
	for _, topic := range lag.retriesBehind {
		due.addTopic(ctx, adm, topic, lag.commits[topic])
	}
	return due
}

func (d *dueRecords) addTopic(ctx context.Context, adm *cluster.Admin, topic string, commits map[int32]kadm.OffsetResponse) {
	bounds, err := cluster.BoundsOf(ctx, adm, topic)
	if err != nil {
		return
	}
	progress := map[int32]*offsets.Metadata{}
	for number, commit := range commits {
		bounds.Start[number] = max(bounds.Start[number], commit.At)
		meta, err := offsets.Decode(commit.Metadata, commit.At)
		if err == nil {
			progress[number] = meta
		}
	}
	now := time.Now()
	reader := adm.NewReader(topic, bounds.Start, bounds.End)
	for read := 0; read < dueSample && len(reader.Next) > 0; {
		records, err := reader.Read(ctx)
		if err != nil {
			return
		}
		read += len(records)
		for _, r := range records {
			at := message.Due(r)
			if at.After(now) || isCounted(progress[r.Partition], r.Offset) {
				continue
			}
			d.count++
			if !at.IsZero() {
				d.earliest = earliest(d.earliest, at)
			}
		}
	}
}

// isCounted reports whether a commit's metadata, which may be nil, has a record as finished or taken.
func isCounted(meta *offsets.Metadata, offset int64) bool {
	if meta == nil {
		return false
	}
	return slices.ContainsFunc(meta.Finished, func(r offsets.Range) bool { return r.From <= offset && offset < r.To }) ||
		slices.ContainsFunc(meta.Records, func(r offsets.CrashRecord) bool { return r.InFlight && r.Offset == offset })
}
