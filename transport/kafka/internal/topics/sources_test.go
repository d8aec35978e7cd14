package topics

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/transport"
)

func withPattern(t *testing.T, expression string) Set {
	t.Helper()
	pattern, err := CompilePattern(expression)
	if err != nil {
		t.Fatal(err)
	}
	return Set{Topic: "q", Group: "g", Pattern: pattern}
}

// someTopics has a with 1 partition, b with 3, and offline, whose partition has no leader.
func someTopics() kadm.TopicDetails {
	return kadm.TopicDetails{
		"a": {Partitions: kadm.PartitionDetails{0: {}}}, "b": {Partitions: kadm.PartitionDetails{0: {}, 1: {}, 2: {}}},
		"offline": {Partitions: kadm.PartitionDetails{0: {Leader: -1}}}, "missing": {Err: kerr.UnknownTopicOrPartition},
	}
}

func TestPatternMatchesWholeNamesButNoInternalOrRetryTopics(t *testing.T) {
	t.Parallel()
	for expression, names := range map[string]map[string]bool{
		`orders|users`: {"orders": true, "users": true, "orders2": false, "old-users": false, "q": false},
		`.*`: {
			"server.public.orders": true, "q": true, "dead": true, "app.dead": true, "a.b.retry.log": true, "a.b.deadline": true,
			"__consumer_offsets": false, "_schemas": false, "q.g.dead": false, "q.g.dead.state": false, "q.g.retry.due": false,
			"a.b.other-group.retry.10s": false, "a.g.retry.1h30m": false, "a.g.retry.1.5s": false, "a.g.retry.500ms": false,
		},
	} {
		for name, want := range names {
			got := withPattern(t, expression).IsJobTopic(name)
			if got != want {
				t.Errorf("%s matches %s: %t", expression, name, got)
			}
		}
	}
	if _, err := CompilePattern(`a)|(b`); err == nil {
		t.Error("an expression with stray parentheses compiles")
	}
}

func TestJobTopicsDecideOwnershipPartitionsAndReadiness(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set                    Set
		jobTopics              string
		owns                   bool
		partitions             int32
		notReady, firstWarning string
	}{
		"own":                {set: Set{Topic: "b", Partitions: 5}, jobTopics: "b", owns: true, partitions: 3},
		"own, missing":       {set: Set{Topic: "missing", Partitions: 5}, jobTopics: "missing", owns: true, partitions: 5, notReady: "the topic does not exist: create it"},
		"foreign":            {set: Set{Topic: "b", Foreign: true, Partitions: 5}, jobTopics: "b", partitions: 5},
		"foreign, missing":   {set: Set{Topic: "missing", Foreign: true}, partitions: -1, notReady: "the topic does not exist: waiting", firstWarning: "topic missing"},
		"list":               {set: Set{Topic: "q", Topics: []string{"b", "missing", "a"}}, jobTopics: "a b", partitions: 3, firstWarning: "topic missing"},
		"list, missing":      {set: Set{Topic: "a", Topics: []string{"missing"}}, partitions: -1, notReady: "none of kafka.topics", firstWarning: "topic missing"},
		"pattern, no leader": {set: withPattern(t, "a|off.*"), jobTopics: "a offline", partitions: 1, notReady: "topic offline: partitions [0] have no leader"},
		"pattern, no match":  {set: withPattern(t, "miss.*"), partitions: -1, notReady: "no topic matches", firstWarning: "no topic matches"},
	} {
		jobTopics := strings.Join(c.set.JobTopics(someTopics()), " ")
		owns := slices.Contains(c.set.Owned(), c.set.Topic)
		if jobTopics != c.jobTopics || owns != c.owns || (c.set.Inbox() == c.set.Due()) == c.owns || c.set.partitions(someTopics()) != c.partitions {
			t.Errorf("%s: reads %q, creates %v with %d partitions, publishes to %s", name, jobTopics, c.set.Owned(), c.set.partitions(someTopics()), c.set.Inbox())
		}
		err := c.set.CheckJobTopics(someTopics())
		if (err == nil) != (c.notReady == "") || !strings.HasPrefix(fmt.Sprint(err), c.notReady) {
			t.Errorf("%s: not ready: %v, want %q", name, err, c.notReady)
		}
		warnings := strings.Join(c.set.MissingWarnings(someTopics()), "\n")
		if (warnings == "") != (c.firstWarning == "") || !strings.HasPrefix(warnings, c.firstWarning) {
			t.Errorf("%s: warns %q, want %q", name, warnings, c.firstWarning)
		}
	}
}

func TestOnlyTheGroupsOwnTopicsAreRisksOfAForeignProcess(t *testing.T) {
	t.Parallel()
	unsafe := map[string]string{ConfigCleanup: "compact,delete", ConfigRetentionBytes: "1000", ConfigMinISR: "1"}
	detail := kadm.TopicDetail{Partitions: kadm.PartitionDetails{0: {Replicas: make([]int32, 3)}}}
	state := State{kadm.TopicDetails{"q": detail, "q.g.dead": detail}, map[string]map[string]string{"q": unsafe, "q.g.dead": unsafe}}
	set := Set{Topic: "q", Group: "g", Foreign: true}
	problems := set.CheckSettings(state)
	for _, p := range problems {
		if (p.Severity == transport.SeverityInfo) != (p.Topic == "q") || strings.Contains(p.Fix, "owner") != (p.Topic == "q") {
			t.Errorf("%+v", p)
		}
	}
	warnings := set.replicationWarnings(state.Details, state.Configs)
	if len(problems) != 6 || len(warnings) != 1 {
		t.Errorf("%d problems, want 6; warnings %q, want one", len(problems), warnings)
	}
}
