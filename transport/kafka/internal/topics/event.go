package topics

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Event is a topic of events, which belongs to no process. It is created with ManagedRetention.
type Event struct {
	Name    string
	Declare string
	// Partitions and Replication are as in Set.
	Partitions, Replication int
}

// set has the topic as its job topic.
func (e Event) set() Set {
	return Set{Topic: e.Name, Declare: e.Declare, Partitions: e.Partitions, Replication: e.Replication}
}

// Describe reads the state of the topic. It has no configs if the user may not see them.
func (e Event) Describe(ctx context.Context, adm *cluster.Admin) (state State, err error) {
	reader := e.set()
	reader.Foreign = true
	state.Details, err = reader.Find(ctx, adm, []string{e.Name}, Search{})
	if err == nil {
		state.Configs, err = reader.describeConfigs(ctx, adm, e.Name)
	}
	return state, err
}

// Ensure is Set.Ensure for a publisher of events.
func (e Event) Ensure(ctx context.Context, adm *cluster.Admin) (info Info, _ error) {
	state, err := e.Describe(ctx, adm)
	needsNoConfigs := e.Declare == DeclareNone && state.Details != nil
	switch {
	case err != nil && !needsNoConfigs:
		return info, err
	case !state.Details.Has(e.Name) && e.Declare != DeclareAuto:
		return info, core.SetupKeyf("kafka.declare", "topic %s does not exist: create it, or set kafka.declare: auto", e.Name)
	case !state.Details.Has(e.Name):
		info.Refused, err = e.Create(ctx, adm)
		if err != nil {
			return info, err
		}
	}
	info.MaxBytes = map[string]int32{e.Name: parseInt32(state.Configs[e.Name][ConfigMaxBytes], defaultMaxBytes)}
	info.Problems = e.CheckSettings(state)
	info.Shortfalls = e.Shortfalls(state.Details)
	return info, nil
}

// CheckSettings is Set.CheckSettings for the topic.
func (e Event) CheckSettings(state State) []Problem { return e.set().CheckSettings(state) }

// Create creates the topic unless it exists. It returns the warning of Set.Create.
func (e Event) Create(ctx context.Context, adm *cluster.Admin) (warning string, _ error) {
	t := e.set()
	return t.withReplication(ctx, adm, func(ctx context.Context, adm *cluster.Admin, replication int16, settings map[string]*string) error {
		settings = maps.Clone(settings)
		for name, value := range t.jobTopicSettings() {
			settings[name] = &value
		}
		if _, err := t.createEach(ctx, adm, nil, int32(cmp.Or(e.Partitions, -1)), replication, settings, e.Name); err != nil {
			return err
		}
		return awaitLeaders(ctx, adm, e.Name)
	})
}

// Object describes the topic with the settings that it is created with.
func (e Event) Object() transport.Object {
	settings := e.set().jobTopicSettings()
	if e.Partitions > 0 {
		settings["partitions"] = strconv.Itoa(e.Partitions)
	}
	if e.Replication > 0 {
		settings["replication"] = strconv.Itoa(e.Replication)
	}
	return transport.Object{Kind: "topic", Name: e.Name, Purpose: "events", Settings: settings}
}

// Diff returns Object with its state.
func (e Event) Diff(state State) transport.Object {
	return e.set().withStates([]transport.Object{e.Object()}, state)[0]
}

// createSubscribed creates the missing topics of Subscribed that allow it, and adds them to existing.
func (t Set) createSubscribed(ctx context.Context, adm *cluster.Admin, existing kadm.TopicDetails) (warning string, _ error) {
	for _, e := range t.Subscribed {
		if existing.Has(e.Name) || e.Declare != DeclareAuto {
			continue
		}
		refused, err := e.Create(ctx, adm)
		if err != nil {
			return "", err
		}
		warning = cmp.Or(warning, refused)
		created, err := t.describe(ctx, adm, []string{e.Name})
		if err != nil {
			return "", fmt.Errorf("read the new topic: %w", err)
		}
		maps.Copy(existing, created)
	}
	return warning, nil
}
