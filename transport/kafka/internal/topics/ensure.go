package topics

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Info describes the topics of a process as Ensure found them.
type Info struct {
	Jobs    []string // see Set.JobTopics
	Retries []string // see Set.RetriesIn
	// Partitions has the partition count of each job topic. It is 0 for one that was just created.
	Partitions map[string]int
	MaxBytes   map[string]int32 // batch size limit by topic
	// Warnings describe weak replication and missing job topics.
	Warnings []string
	// Refused is the warning of Set.Create, or "".
	Refused    string
	Problems   []Problem
	Shortfalls []brokerops.Shortfall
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

// Ensure creates or checks the topics according to Declare. For a consumer, it also
// finds tiers that are no longer configured. It returns a *core.SetupError if retrying
// cannot help.
func (t Set) Ensure(ctx context.Context, adm *cluster.Admin, consumer bool) (Info, error) {
	t.OmitsState = !consumer
	info := Info{Partitions: map[string]int{}, MaxBytes: map[string]int32{}}
	existing, err := t.Existing(ctx, adm, Search{Tiers: consumer})
	if err != nil {
		return info, err
	}
	if t.Declare == DeclareAuto {
		info.Refused, err = t.Create(ctx, adm, existing)
		if err != nil {
			return info, err
		}
	} else if err := t.requireTopics(existing, consumer); err != nil {
		return info, err
	}
	info.Jobs = t.JobTopics(existing)
	info.Retries = t.RetriesIn(existing)
	for _, name := range info.Jobs {
		info.Partitions[name] = len(existing[name].Partitions)
	}
	settings, err := t.checkConfigs(ctx, adm, info)
	info.Warnings = append(t.replicationWarnings(existing, settings), t.MissingWarnings(existing)...)
	info.Problems = t.CheckSettings(State{existing, settings})
	info.Shortfalls = t.Shortfalls(existing)
	return info, err
}

// requireTopics returns an error if a required topic does not exist. With declare: none only the
// topic that receives published jobs and, for a consumer, the due and state topics are required:
// a member without a topic cannot join. The due topic receives delayed jobs from the retry tiers.
func (t Set) requireTopics(existing kadm.TopicDetails, consumer bool) error {
	needed := t.Owned()
	if t.Declare == DeclareNone {
		needed = []string{t.Inbox()}
		if consumer {
			needed = append(needed, t.Due(), t.State())
		}
	}
	for _, name := range needed {
		if !existing.Has(name) {
			return core.SetupKeyf("kafka.declare", "topic %s does not exist: create it, or set kafka.declare: auto", name)
		}
	}
	return nil
}

// checkConfigs reads the size limits, rejects topics that would lose jobs, and returns the
// configs by topic.
func (t Set) checkConfigs(ctx context.Context, adm *cluster.Admin, info Info) (map[string]map[string]string, error) {
	names := slices.Concat(info.Jobs, info.Retries, []string{t.Dead(), t.DeadState()})
	if !t.OmitsState {
		names = append(names, t.State())
	}
	settings, err := t.describeConfigs(ctx, adm, names...)
	if err != nil {
		if t.Declare == DeclareNone {
			// With declare: none, the configs need not be readable.
			return nil, nil
		}
		return nil, err
	}
	for _, name := range names {
		configs := settings[name]
		info.MaxBytes[name] = parseInt32(configs[ConfigMaxBytes], defaultMaxBytes)
		if t.Declare == DeclareNone || t.IsJobTopic(name) || len(configs) == 0 {
			continue
		}
		compacts := strings.Contains(configs[ConfigCleanup], "compact")
		switch isState := t.isCompacted(name); {
		case isState && !compacts:
			return nil, core.Setupf("topic %s has cleanup.policy %s, so %s: set it to compact", name, configs[ConfigCleanup], t.lossOfState(name))
		case isState && configs[ConfigCleanup] == "compact":
			continue
		case !isState && compacts:
			return nil, core.Setupf("topic %s has cleanup.policy %s, which drops jobs with the same key: set it to delete", name, configs[ConfigCleanup])
		}
		for _, setting := range []string{ConfigRetentionTime, ConfigRetentionBytes} {
			if value := configs[setting]; value != "" && value != "-1" && !slices.Contains(t.Accept, "retention") {
				return nil, core.SetupKeyf("accept", "topic %s has %s %s, so the broker can delete waiting jobs: set it to -1, or add retention to accept", name, setting, value)
			}
		}
	}
	return settings, nil
}

// describeConfigs returns the configs of topics. A missing topic has none. Nor has a job topic that
// the process only reads, if the user may not see them.
func (t Set) describeConfigs(ctx context.Context, adm *cluster.Admin, names ...string) (map[string]map[string]string, error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	// A topic has about 35 configs, which workers would fetch every minute.
	needed := []string{ConfigMaxBytes, ConfigCleanup, ConfigRetentionTime, ConfigRetentionBytes, ConfigMinISR, configUncleanElection}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: needed})
	}
	resp, err := req.RequestWith(ctx, adm.Raw)
	if err != nil {
		return nil, cluster.WrapNeeding("DESCRIBE_CONFIGS", "describe the configs of topics "+strings.Join(names, ", "), err)
	}
	all := map[string]map[string]string{}
	for _, topic := range resp.Resources {
		name, err := topic.ResourceName, kerr.ErrorForCode(topic.ErrorCode)
		isHidden := t.OnlyReads(name) && errors.Is(err, kerr.TopicAuthorizationFailed)
		if err != nil && !isHidden && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, cluster.WrapNeeding("DESCRIBE_CONFIGS", "describe the configs of topic "+name, err)
		}
		all[name] = map[string]string{}
		for _, setting := range topic.Configs {
			all[name][setting.Name] = *cmp.Or(setting.Value, new(string))
			for _, synonym := range setting.ConfigSynonyms {
				if _, isDefault := defaultRetentionUnits[synonym.Name]; isDefault && synonym.Value != nil {
					// The first value of a name takes precedence.
					all[name][synonym.Name] = cmp.Or(all[name][synonym.Name], *synonym.Value)
				}
			}
		}
	}
	return all, nil
}

func parseInt32(text string, fallback int32) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return fallback
	}
	return int32(n)
}
