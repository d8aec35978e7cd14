package topics

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestCheckAvailableNamesOfflinePartitions(t *testing.T) {
	t.Parallel()
	online, offline := kadm.PartitionDetail{Leader: 1}, kadm.PartitionDetail{Leader: -1, Err: kerr.LeaderNotAvailable}
	for name, test := range map[string]struct {
		existing kadm.TopicDetails
		want     string // empty if available
	}{
		"whole":          {kadm.TopicDetails{"orders": {Partitions: kadm.PartitionDetails{0: online, 1: online}}}, ""},
		"not listed":     {kadm.TopicDetails{"other": {}}, "does not exist"},
		"unknown":        {kadm.TopicDetails{"orders": {Err: kerr.UnknownTopicOrPartition}}, "does not exist"},
		"without leader": {kadm.TopicDetails{"orders": {Partitions: kadm.PartitionDetails{0: online, 2: offline, 1: offline}}}, "partitions [1 2] have no leader"},
	} {
		err := CheckAvailable(test.existing, "orders")
		if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}
