package topics

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/transport"
)

// Objects describes the topics with the settings that they are created with.
func (t Set) Objects() []transport.Object { return t.objects(t.Named()) }

// objects is Objects for the given job topics. A pattern stands for itself if there are none.
func (t Set) objects(jobTopics []string) []transport.Object {
	var objects []transport.Object
	add := func(name, purpose string, partitions int, settings map[string]string) {
		if partitions > 0 {
			settings["partitions"] = strconv.Itoa(partitions)
		}
		if t.Replication > 0 {
			settings["replication"] = strconv.Itoa(t.Replication)
		}
		objects = append(objects, transport.Object{Kind: "topic", Name: name, Purpose: purpose, Settings: settings})
	}
	unlimited := func() map[string]string {
		return map[string]string{ConfigCleanup: "delete", ConfigRetentionTime: "-1", ConfigRetentionBytes: "-1"}
	}
	due := "delayed jobs and retries that are due soon"
	if t.OwnsJobTopic() {
		add(t.Topic, "jobs, read by group "+t.Group, t.Partitions, t.jobTopicSettings())
	} else {
		due = "published jobs, and " + due
	}
	objects = append(objects, t.readOnlyObjects(jobTopics)...)
	add(t.Due(), due, t.Partitions, unlimited())
	for _, step := range t.Ladder.Steps() {
		add(t.Tier(step), "delayed jobs and retries that wait "+units.FormatDuration(step), t.Partitions, unlimited())
	}
	add(t.State(), "a copy of the group's offsets, and its checkpoints", 1, map[string]string{ConfigCleanup: "compact"})
	add(t.Dead(), "dead letters", 1, unlimited())
	add(t.DeadState(), "marks of replayed and purged dead letters", 1, map[string]string{ConfigCleanup: "compact"})
	return objects
}

func (t Set) readOnlyObjects(jobTopics []string) (objects []transport.Object) {
	purpose := "read by group " + t.Group + ", never created or written"
	for _, name := range jobTopics {
		if t.OnlyReads(name) && !t.Subscribes(name) && !t.isFormerInbox(name) {
			objects = append(objects, transport.Object{Kind: "topic", Name: name, Purpose: purpose})
		}
	}
	if t.Pattern != nil && len(objects) == 0 {
		objects = append(objects, transport.Object{Kind: "topic pattern", Name: t.expression(), Purpose: purpose})
	}
	for _, e := range t.Subscribed {
		object := e.Object()
		object.Purpose = "events, read by group " + t.Group
		objects = append(objects, object)
	}
	return objects
}

// Diff returns Objects with their states. A pattern is replaced by its matches.
func (t Set) Diff(state State) []transport.Object {
	if t.Pattern != nil {
		return t.withStates(t.objects(t.JobTopics(state.Details)), state)
	}
	return t.withStates(t.Objects(), state)
}

func (t Set) withStates(objects []transport.Object, state State) []transport.Object {
	differences := map[string][]string{}
	for _, p := range t.CheckSettings(state) {
		if p.Severity == transport.SeverityDataLoss || p.Severity == transport.SeverityError {
			differences[p.Topic] = append(differences[p.Topic], strings.TrimPrefix(p.Message, "topic "+p.Topic+" "))
		}
	}
	for i := range objects {
		o := &objects[i]
		partitions, details := state.Details[o.Name].Partitions, differences[o.Name]
		owned := slices.Contains(t.Owned(), o.Name)
		for _, sized := range t.Sized() {
			if sized.Name == o.Name && len(partitions) != sized.Partitions {
				details = append(details, fmt.Sprintf("has %d partitions, not %d", len(partitions), sized.Partitions))
			}
		}
		n := partitions.NumReplicas()
		if owned && n < t.Replication {
			details = append(details, fmt.Sprintf("has %d replicas, not %d", n, t.Replication))
		}
		switch {
		case !state.Details.Has(o.Name) && !owned && !t.creates(o.Name):
			o.State = transport.ObjectMissing
			o.Detail = "workers wait for its producer to create it"
		case !state.Details.Has(o.Name):
			o.State = transport.ObjectMissing
		case len(details) > 0:
			o.State = transport.ObjectDifferent
			o.Detail = strings.Join(details, "; ")
		case owned && len(state.Configs[o.Name]) == 0:
			o.State = transport.ObjectUnknown
			o.Detail = "exists, but its configs cannot be read"
		default:
			o.State = transport.ObjectOK
		}
	}
	return objects
}
