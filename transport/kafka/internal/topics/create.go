package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// stateSegmentBytes bounds the uncompacted part of a state topic, which its users
// read whole: only closed segments are compacted.
const stateSegmentBytes = "2097152"

// envelopeGrowth is how much larger than another program's message its envelope can be. That holds
// the message in base64 and the decoded payload.
const envelopeGrowth = 3

// Create creates the missing topics that the process owns or subscribes to. The dead-letter topic gets one partition,
// to keep its order. It returns a warning if the cluster has refused min.insync.replicas.
func (t Set) Create(ctx context.Context, adm *cluster.Admin, existing kadm.TopicDetails) (warning string, err error) {
	if err := t.CheckOwnership(ctx, adm, existing); err != nil {
		return "", err
	}
	warning, err = t.createSubscribed(ctx, adm, existing)
	if err != nil || !slices.ContainsFunc(t.Owned(), func(name string) bool { return !existing.Has(name) }) {
		return warning, err
	}
	return t.withReplication(ctx, adm, func(ctx context.Context, adm *cluster.Admin, replication int16, settings map[string]*string) error {
		return t.createMissing(ctx, adm, existing, replication, settings)
	})
}

// withReplication calls create with the replication factor and the settings that go with it, and again without the
// settings if the cluster refuses them.
func (t Set) withReplication(ctx context.Context, adm *cluster.Admin, create func(context.Context, *cluster.Admin, int16, map[string]*string) error) (warning string, err error) {
	err = adm.Dedicated(ctx, func(ctx context.Context, adm *cluster.Admin) error {
		replication, settings, err := t.replication(ctx, adm)
		if err != nil {
			return err
		}
		err = create(ctx, adm, replication, settings)
		if !isRejectedConfig(err) {
			return err
		}
		// Services word their refusals differently, so only another attempt shows which setting they mean.
		err = create(ctx, adm, replication, map[string]*string{})
		if err == nil {
			warning = fmt.Sprintf("the cluster refuses %s, so the new topics of queue %s have its default: check with the provider that this is at least %s", ConfigMinISR, t.Topic, *settings[ConfigMinISR])
		}
		return err
	})
	return warning, err
}

func (t Set) createMissing(ctx context.Context, adm *cluster.Admin, existing kadm.TopicDetails, replication int16, settings map[string]*string) (err error) {
	partitions := t.partitions(existing)
	if t.OwnsJobTopic() {
		own := maps.Clone(settings)
		for name, value := range t.jobTopicSettings() {
			own[name] = &value
		}
		partitions, err = t.createEach(ctx, adm, existing, partitions, replication, own, t.Topic)
		if err != nil {
			return err
		}
	}
	source, err := t.jobTopicMaxBytes(ctx, adm, t.JobTopics(existing))
	if err != nil {
		return err
	}
	raised := int64(source) + HeaderAllowance
	if t.Foreign {
		raised *= envelopeGrowth
	}
	settings[ConfigMaxBytes] = new(strconv.Itoa(int(source)))
	settings[ConfigCleanup] = new("delete")
	settings[ConfigRetentionTime] = new("-1")
	settings[ConfigRetentionBytes] = new("-1")
	// Hosted services restrict these settings, and the driver works without them.
	optional := map[string]*string{ConfigMaxBytes: new(strconv.FormatInt(min(raised, math.MaxInt32), 10))}
	create := func(partitions int32, names ...string) error {
		tuned := maps.Clone(settings)
		maps.Copy(tuned, optional)
		_, err := t.createEach(ctx, adm, existing, partitions, replication, tuned, names...)
		if isRejectedConfig(err) {
			_, err = t.createEach(ctx, adm, existing, partitions, replication, settings, names...)
		}
		return err
	}
	if err := create(partitions, t.Retries()...); err != nil {
		return err
	}
	if err := create(1, t.Dead()); err != nil {
		return err
	}
	settings[ConfigCleanup] = new("compact")
	optional[configSegmentBytes] = new(stateSegmentBytes)
	optional[configDirtyRatio] = new("0.1")
	compacted := slices.DeleteFunc(t.Owned(), func(name string) bool { return !t.isCompacted(name) })
	if err := create(1, compacted...); err != nil {
		return err
	}
	return awaitLeaders(ctx, adm, t.Owned()...)
}

// partitions returns the partition count of new job and retry topics, or -1 for the broker's default.
// Retry topics get as many as the largest job topic. Partitions overrides that if it cannot mean the
// job topic.
func (t Set) partitions(existing kadm.TopicDetails) int32 {
	largest := 0
	for _, name := range t.JobTopics(existing) {
		largest = max(largest, len(existing[name].Partitions))
	}
	if t.OwnsJobTopic() && existing.Has(t.Topic) {
		return int32(cmp.Or(largest, t.Partitions, -1))
	}
	return int32(cmp.Or(t.Partitions, largest, -1))
}

func isRejectedConfig(err error) bool {
	return cluster.IsAny(err, kerr.PolicyViolation, kerr.InvalidConfig, kerr.InvalidRequest)
}

// awaitLeaders waits until the topics are usable: a broker lists a new topic before it
// accepts records for it.
func awaitLeaders(ctx context.Context, adm *cluster.Admin, names ...string) error {
	for {
		ends, err := adm.ListEndOffsets(ctx, names...)
		ends.Each(func(end kadm.ListedOffset) { err = cmp.Or(err, end.Err) })
		err = cluster.Wrap("wait for the topics that were created", err)
		if err == nil || setuperr.Is(err) || !wait.Sleep(ctx, cluster.MetadataMinAge/4) {
			return err
		}
	}
}

// createEach creates the named topics that are missing and returns their partition count.
func (t Set) createEach(ctx context.Context, adm *cluster.Admin, existing kadm.TopicDetails, partitions int32, replication int16, settings map[string]*string, names ...string) (int32, error) {
	names = slices.DeleteFunc(slices.Clone(names), existing.Has)
	if len(names) == 0 {
		return partitions, nil
	}
	created, err := adm.CreateTopics(ctx, partitions, replication, settings, names...)
	if err != nil {
		return 0, cluster.WrapNeeding("CREATE", "create topics "+strings.Join(names, ", "), err)
	}
	for _, name := range names {
		err := created[name].Err
		if errors.Is(err, kerr.TopicAlreadyExists) {
			continue
		}
		switch {
		case err == nil:
			if n := created[name].NumPartitions; n > 0 {
				partitions = n
			}
		case errors.Is(err, kerr.InvalidTopicException): // its message names the colliding topic
			return 0, core.Setupf("topic %s cannot be created: %s; names that differ only in . and _ collide: choose another queue, or create the topic yourself", name, created[name].ErrMessage)
		case errors.Is(err, kerr.InvalidReplicationFactor), errors.Is(err, kerr.InvalidPartitions):
			return 0, core.SetupKeyf("kafka.partitions", "topic %s cannot be created with %d partitions and a replication factor of %d: change kafka.partitions or kafka.replication, or create it yourself (%s)", name, partitions, replication, created[name].ErrMessage)
		case isRejectedConfig(err):
			return 0, &core.SetupError{Key: "accept", Err: err, Sentence: fmt.Sprintf("the cluster rejects the settings of topic %s (%s): create it yourself; if it must have a retention limit, add retention to accept", name, created[name].ErrMessage)}
		default:
			return 0, cluster.WrapNeeding("CREATE", "create topic "+name, err)
		}
	}
	return partitions, nil
}

// jobTopicMaxBytes returns the largest batch size limit of the job topics.
func (t Set) jobTopicMaxBytes(ctx context.Context, adm *cluster.Admin, names []string) (int32, error) {
	if len(names) == 0 {
		return defaultMaxBytes, nil
	}
	settings, err := t.describeConfigs(ctx, adm, names...)
	largest := int32(1)
	for _, name := range names {
		largest = max(largest, parseInt32(settings[name][ConfigMaxBytes], defaultMaxBytes))
	}
	return largest, err
}
