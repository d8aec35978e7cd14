package inspect

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// backlogAge describes the first unfinished records of a job topic's partitions. The
// times are zero if there is no such record.
type backlogAge struct {
	produced time.Time // earliest record timestamp, from which retention counts
	due      time.Time // earliest due time; later than produced for an in-place retry
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// backlogAges returns the age of each of the given job topics that has unfinished records.
func backlogAges(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, names []string) (map[string]backlogAge, error) {
	if len(names) == 0 {
		return nil, nil
	}
	positions, err := cfg.Positions(ctx, adm)
	if err != nil {
		return nil, cluster.Wrap("read the offsets of group "+cfg.Group, err)
	}
	ages := map[string]backlogAge{}
	for _, name := range names {
		if cfg.StartsLate(name, positions) {
			continue
		}
		age, err := oldestUnfinished(ctx, adm, name, positions[name])
		if err != nil {
			return nil, err
		}
		if !age.produced.IsZero() {
			ages[name] = age
		}
	}
	return ages, nil
}

// oldestUnfinished reads the first unfinished record of each partition of a job topic.
func oldestUnfinished(ctx context.Context, adm *cluster.Admin, topic string, commits map[int32]kadm.Offset) (age backlogAge, err error) {
	bounds, err := cluster.BoundsOf(ctx, adm, topic)
	if err != nil {
		return age, err
	}
	for number, commit := range commits {
		bounds.Start[number] = max(bounds.Start[number], commit.At)
	}
	heads, err := adm.NewReader(topic, bounds.Start, bounds.End).Heads(ctx)
	for number, r := range heads {
		if r.Timestamp.UnixMilli() <= 0 { // the producer set none
			continue
		}
		due := r.Timestamp
		if meta, err := offsets.Decode(commits[number].Metadata, commits[number].At); err == nil {
			if retry := meta.Retries.Of(r.Offset); retry != nil {
				due = time.UnixMilli(retry.Due)
			}
		}
		age = backlogAge{earliest(age.produced, r.Timestamp), earliest(age.due, due)}
	}
	return age, err
}

// oldestSeconds returns how long the oldest unfinished job has been due, or nil if that
// is unknown, for example without READ permission. It uses half of ctx's remaining time
// at most, so that the counts are still returned.
func oldestSeconds(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, names []string) *float64 {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	ages, err := backlogAges(ctx, cfg, adm, names)
	if err != nil || len(ages) == 0 {
		return nil
	}
	var due time.Time
	for _, age := range ages {
		due = earliest(due, age.due)
	}
	return new(max(time.Since(due).Seconds(), 0))
}
