package topics

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport"
)

func TestCheckSettings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		topic, config, value string
		replicas             int
		accept               string
		want                 transport.Severity
	}{
		{"q", ConfigMinISR, "1", 1, "", ""},
		{"q", ConfigMinISR, "1", 3, "", transport.SeverityDataLoss},
		{"q", ConfigMinISR, "2", 3, "", ""},
		{"q", ConfigMinISR, "2", 1, "", transport.SeverityWarning},
		{"q", configUncleanElection, "true", 3, "", transport.SeverityDataLoss},
		{"q", ConfigRetentionTime, "1000", 1, "", ""},
		{"q.g.dead", ConfigRetentionTime, "1000", 1, "", transport.SeverityDataLoss},
		{"q.g.dead", ConfigRetentionTime, "1000", 1, "retention", transport.SeverityInfo},
		{"q.g.retry.due", ConfigCleanup, "compact,delete", 1, "retention", transport.SeverityDataLoss},
	} {
		state := State{
			Details: kadm.TopicDetails{c.topic: {Partitions: kadm.PartitionDetails{0: {Replicas: make([]int32, c.replicas)}}}},
			Configs: map[string]map[string]string{c.topic: {c.config: c.value}},
		}
		var got transport.Severity
		for _, problem := range (Set{Topic: "q", Group: "g", Accept: []string{c.accept}}).CheckSettings(state) {
			got += problem.Severity
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
