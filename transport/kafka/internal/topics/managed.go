package topics

import (
	"math"
	"slices"
	"strconv"
	"time"
)

// ManagedRetention is the retention.ms of a topic of jobs or events that this driver creates: about 1,000 years. It marks
// the topic as one whose finished records package retention deletes, which -1 could not, because that is the choice of
// those who keep all records. So the mark arises with the topic, and ends when somebody sets another retention.
const ManagedRetention = "31415926535897"

// IsManaged reports whether a job topic has ManagedRetention.
func (s State) IsManaged(topic string) bool {
	return s.Configs[topic][ConfigRetentionTime] == ManagedRetention && s.Configs[topic][ConfigCleanup] == "delete"
}

// defaultRetentionUnits has the brokers' settings that a topic's retention.ms overrides.
var defaultRetentionUnits = map[string]time.Duration{
	"log.retention.ms": time.Millisecond, "log.retention.minutes": time.Minute, "log.retention.hours": time.Hour,
}

// DefaultRetention returns the retention that a topic would have without a setting of its own, or 0 for no limit.
// If the brokers do not tell, it is Kafka's default.
func (s State) DefaultRetention(topic string) time.Duration {
	for _, name := range []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"} {
		unit := defaultRetentionUnits[name]
		n, err := strconv.ParseInt(s.Configs[topic][name], 10, 64)
		if err != nil {
			continue
		}
		if n < 0 || n > math.MaxInt64/2/int64(unit) {
			return 0
		}
		return time.Duration(max(n, 1)) * unit
	}
	return 7 * 24 * time.Hour
}

// jobTopicSettings returns the settings with which the job topic keeps every waiting job, unless the user accepts a retention.
func (t Set) jobTopicSettings() map[string]string {
	if slices.Contains(t.Accept, "retention") {
		return map[string]string{}
	}
	return map[string]string{ConfigCleanup: "delete", ConfigRetentionTime: ManagedRetention, ConfigRetentionBytes: "-1"}
}
