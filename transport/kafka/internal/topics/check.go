package topics

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// The checks that CheckSettings performs.
const (
	CheckRetention   = "retention"
	CheckCompaction  = "compaction"
	CheckReplication = "replication"
)

const configUncleanElection = "unclean.leader.election.enable"

// Problem is a topic setting that can lose, repeat or block jobs.
type Problem struct {
	Topic string
	transport.Finding
}

// Risk returns the problem as a risk. ok is false if it cannot lose jobs.
func (p Problem) Risk() (risk snapshot.Risk, ok bool) {
	return snapshot.Risk{Object: "topic " + p.Topic, Problem: p.Message + ": " + p.Consequence, Fix: p.Fix}, p.Severity == transport.SeverityDataLoss
}

// State is the topics of a set as the cluster reports them.
type State struct {
	Details kadm.TopicDetails
	// Configs maps the name of each topic to its configs.
	Configs map[string]map[string]string
}

// Describe reads the state of the topics and changes nothing. If only the configs
// cannot be read, it returns the details together with the error.
func (t Set) Describe(ctx context.Context, adm *cluster.Admin, search Search) (state State, err error) {
	state.Details, err = t.Existing(ctx, adm, search)
	if err == nil {
		state.Configs, err = t.describeConfigs(ctx, adm, append(t.Consumed(state.Details), t.Dead(), t.DeadState(), t.State())...)
	}
	return state, err
}

// Retention returns how long a topic keeps a record, or 0 if there is no time limit.
func (s State) Retention(topic string) time.Duration {
	ms, err := strconv.ParseInt(s.Configs[topic][ConfigRetentionTime], 10, 64)
	if err != nil || ms < 0 || ms > math.MaxInt64/int64(time.Millisecond) || s.Configs[topic][ConfigCleanup] == "compact" {
		return 0
	}
	return time.Duration(max(ms, 1)) * time.Millisecond
}

// AlterCommand returns the command that sets a topic config.
func AlterCommand(topic, config, value string) string {
	return fmt.Sprintf("kafka-configs.sh --bootstrap-server HOST:PORT --alter --topic %s --add-config %s=%s", topic, config, value)
}

// CheckSettings returns the problems in the configs of the existing topics. A job topic's
// retention time is not among them: it matters only together with the backlog's age.
func (t Set) CheckSettings(state State) []Problem {
	var problems []Problem
	for _, name := range slices.Sorted(maps.Keys(state.Configs)) {
		if configs := state.Configs[name]; len(configs) > 0 && state.Details.Has(name) {
			c := topicCheck{Set: t, name: name, configs: configs}
			c.cleanup()
			c.replicas(state.Details[name].Partitions.NumReplicas())
			problems = append(problems, c.problems...)
		}
	}
	return problems
}

// topicCheck collects the problems of one topic.
type topicCheck struct {
	Set
	name     string
	configs  map[string]string
	problems []Problem
}

func (c *topicCheck) isForeign() bool { return c.Foreign && c.IsJobTopic(c.name) }

func (c *topicCheck) add(check string, severity transport.Severity, config, want, consequence string) {
	fix := AlterCommand(c.name, config, want)
	if c.isForeign() { // its owner has chosen the setting, and a worker would report it forever
		severity = transport.SeverityInfo
		fix = "if that matters, ask the topic's owner to set " + config + "=" + want
	}
	c.problems = append(c.problems, Problem{c.name, transport.Finding{
		Check: check, Severity: severity, Message: fmt.Sprintf("topic %s has %s=%s", c.name, config, c.configs[config]),
		Consequence: consequence, Fix: fix,
	}})
}

// lossOfState says what happens if one of the compacted topics loses records.
func (t Set) lossOfState(topic string) string {
	if topic == t.State() {
		return "finished work can run again"
	}
	return "replayed dead letters can reappear"
}

func (c *topicCheck) cleanup() {
	policy := c.configs[ConfigCleanup]
	compacts := strings.Contains(policy, "compact")
	severity, consequence := transport.SeverityDataLoss, "Kafka deletes jobs that exceed this limit, finished or not"
	if c.isCompacted(c.name) {
		severity, consequence = transport.SeverityError, c.lossOfState(c.name)
		if !compacts {
			c.add(CheckCompaction, severity, ConfigCleanup, "compact", consequence)
		}
	} else if compacts && c.isForeign() {
		c.problems = append(c.problems, Problem{c.name, transport.Finding{
			Check: CheckCompaction, Severity: transport.SeverityInfo, Message: "topic " + c.name + " is compacted",
			Consequence: "a worker that falls behind gets the latest record of each key, but can miss earlier records and deletions",
			Fix:         "if every change matters, ask the topic's owner to keep min.compaction.lag.ms above the longest backlog",
		}})
	} else if compacts {
		c.add(CheckCompaction, severity, ConfigCleanup, "delete", "Kafka deletes a job when a later one has the same key")
	}
	if policy == "compact" {
		return // retention does not apply
	}
	if slices.Contains(c.Accept, "retention") {
		severity = transport.SeverityInfo
	}
	for _, config := range []string{ConfigRetentionTime, ConfigRetentionBytes} {
		value := c.configs[config]
		if value != "" && value != "-1" && (!c.IsJobTopic(c.name) || config != ConfigRetentionTime) {
			c.add(CheckRetention, severity, config, "-1", consequence)
		}
	}
}

func (c *topicCheck) replicas(n int) {
	const unreplicated = "a job may be confirmed by one broker and lost with it"
	switch inSync := int(parseInt32(c.configs[ConfigMinISR], 0)); {
	case inSync > n:
		c.add(CheckReplication, transport.SeverityWarning, ConfigMinISR, strconv.Itoa(n), fmt.Sprintf("with a replication factor of %d, Kafka may reject every write", n))
	case inSync == 1 && n >= 3:
		c.add(CheckReplication, transport.SeverityDataLoss, ConfigMinISR, "2", unreplicated)
	case inSync == 1 && n == 2:
		c.add(CheckReplication, transport.SeverityWarning, ConfigMinISR, "2", unreplicated)
	}
	if n > 1 && c.configs[configUncleanElection] == "true" {
		c.add(CheckReplication, transport.SeverityDataLoss, configUncleanElection, "false", "a replica that lacks confirmed jobs can become the leader")
	}
}
