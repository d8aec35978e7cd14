package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Info describes the topics of a process as Ensure found them.
type Info struct {
	Consumed   []string         // the job topic, then every retry topic
	Partitions int              // of the job topic
	MaxBytes   map[string]int32 // batch size limit by topic
	Warnings   []string         // about replication
	Problems   []Problem
}

// Names of topic configs.
const (
	ConfigMaxBytes       = "max.message.bytes"
	ConfigCleanup        = "cleanup.policy"
	ConfigRetentionTime  = "retention.ms"
	ConfigRetentionBytes = "retention.bytes"
	ConfigMinISR         = "min.insync.replicas"
	configSegmentBytes   = "segment.bytes"
	configDirtyRatio     = "min.cleanable.dirty.ratio"
)

const (
	// defaultMaxBytes is the brokers' default max.message.bytes.
	defaultMaxBytes = 1_048_588
	// HeaderAllowance is added to the size limit of retry and dead topics for the driver's
	// headers.
	HeaderAllowance = 64 << 10
)

// Ensure creates or checks the topics according to Declare. For a consumer (reads) it also
// finds tiers that are no longer configured. It returns a *core.SetupError if retrying
// cannot help.
func (t Set) Ensure(ctx context.Context, adm *kadm.Client, reads bool) (Info, error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	seen := Info{MaxBytes: map[string]int32{}}
	existing, err := t.Existing(ctx, adm, reads)
	if err != nil {
		return seen, err
	}
	if t.Declare == declareAuto {
		if err := t.Create(ctx, adm, existing); err != nil {
			return seen, err
		}
	} else if err := t.missing(existing, reads); err != nil {
		return seen, err
	}
	seen.Consumed, seen.Partitions = t.Consumed(existing), len(existing[t.Topic].Partitions)
	settings, err := t.checkConfigs(ctx, adm, seen)
	seen.Warnings = t.replicationWarnings(existing, settings)
	seen.Problems = t.Audit(State{existing, settings})
	return seen, err
}

// Existing describes the topics of the set, and with old all other topics too. It asks by
// name, so that a missing permission is an error and does not look like a missing topic.
func (t Set) Existing(ctx context.Context, adm *kadm.Client, old bool) (kadm.TopicDetails, error) {
	existing, err := adm.ListTopics(ctx, t.All()...)
	if err != nil {
		return nil, cluster.Wrap("look at the topics of "+t.Topic, err)
	}
	for name, detail := range existing {
		if detail.Err != nil && !errors.Is(detail.Err, kerr.UnknownTopicOrPartition) {
			return nil, cluster.Wrap("look at topic "+name, detail.Err)
		}
	}
	if !old {
		return existing, nil
	}
	all, err := adm.ListTopics(ctx)
	if err != nil {
		return nil, cluster.Wrap("look at the topics of the cluster", err)
	}
	maps.Copy(all, existing)
	return all, nil
}

// missing returns an error if a required topic does not exist. With declare: none only the
// job topic and, for a consumer, the due topic are required: a member without a topic
// cannot join.
func (t Set) missing(existing kadm.TopicDetails, reads bool) error {
	needed := t.All()
	if t.Declare == declareNone {
		needed = []string{t.Topic}
		if reads {
			needed = append(needed, t.Due())
		}
	}
	for _, name := range needed {
		if !existing.Has(name) {
			return core.Setupf("topic %s does not exist: create it, or set kafka.declare: auto", name)
		}
	}
	return nil
}

// checkConfigs reads the size limits, rejects topics that would lose jobs, and returns the
// configs by topic.
func (t Set) checkConfigs(ctx context.Context, adm *kadm.Client, seen Info) (map[string]map[string]string, error) {
	ours := append(slices.Clone(seen.Consumed), t.Dead(), t.DeadState())
	settings, err := describe(ctx, adm, ours...)
	if err != nil {
		if t.Declare == declareNone { // neither created nor checked
			return nil, nil
		}
		return nil, err
	}
	for _, name := range ours {
		of := settings[name]
		seen.MaxBytes[name] = numberOf(of[ConfigMaxBytes], defaultMaxBytes)
		if t.Declare == declareNone || name == t.Topic || len(of) == 0 {
			continue
		}
		compacts := strings.Contains(of[ConfigCleanup], "compact")
		switch isState := name == t.DeadState(); {
		case isState && !compacts:
			return nil, core.Setupf("topic %s has cleanup.policy %s, which forgets which dead letters were replayed: set it to compact", name, of[ConfigCleanup])
		case isState && of[ConfigCleanup] == "compact":
			continue
		case !isState && compacts:
			return nil, core.Setupf("topic %s has cleanup.policy %s, which drops jobs with the same key: set it to delete", name, of[ConfigCleanup])
		}
		for _, setting := range []string{ConfigRetentionTime, ConfigRetentionBytes} {
			if value := of[setting]; value != "" && value != "-1" && !slices.Contains(t.Accept, "retention") {
				return nil, core.Setupf("topic %s has %s %s, so that the broker drops jobs that wait there: set it to -1, or add retention to accept", name, setting, value)
			}
		}
	}
	return settings, nil
}

// describe returns the configs of topics. A missing topic has none.
func describe(ctx context.Context, adm *kadm.Client, names ...string) (map[string]map[string]string, error) {
	described, err := adm.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, cluster.Wrap("read the settings of topics "+strings.Join(names, ", "), err)
	}
	all := map[string]map[string]string{}
	for _, topic := range described {
		if topic.Err != nil && !errors.Is(topic.Err, kerr.UnknownTopicOrPartition) {
			return nil, cluster.Wrap("read the settings of topic "+topic.Name, topic.Err)
		}
		all[topic.Name] = map[string]string{}
		for _, setting := range topic.Configs {
			all[topic.Name][setting.Key] = setting.MaybeValue()
		}
	}
	return all, nil
}

func numberOf(text string, fallback int32) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return fallback
	}
	return int32(n)
}
