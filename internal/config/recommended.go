package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/units"
)

// ProjectPrefix starts the name that init gives to the queue and the keys of a project.
const ProjectPrefix = "consumer-"

// IsNameFromInit reports whether init gives a name to a process.
func IsNameFromInit(name string) bool {
	return slices.Contains([]string{"job-postgres", "job-redis", "job-amqp", "job-kafka"}, name)
}

// RecommendedRetry is the retry policy of a new project. init writes it, consumer.Recommended applies
// it and doctor advises it. Its first retries follow within seconds, and the last after 63 hours.
func RecommendedRetry() core.RetryPolicy {
	policy := core.DefaultRetryPolicy()
	policy.MaxAttempts = 25
	policy.MaxDelay = 6 * time.Hour
	return policy
}

// RecommendedRetryYAML returns the keys that give RecommendedRetry's delays to a process or job type
// whose policy is current. Sections merge key by key, so it also names each further key that differs.
func RecommendedRetryYAML(current core.RetryPolicy) string {
	wanted := RecommendedRetry()
	keys := []string{
		fmt.Sprintf("max_attempts: %d", wanted.MaxAttempts),
		"base_delay: " + units.FormatDuration(wanted.BaseDelay),
		"max_delay: " + units.FormatDuration(wanted.MaxDelay),
	}
	if current.Type != wanted.Type {
		keys = append(keys, fmt.Sprintf("type: %s", wanted.Type))
	}
	if current.Multiplier != wanted.Multiplier {
		keys = append(keys, fmt.Sprintf("multiplier: %v", wanted.Multiplier))
	}
	return "{" + strings.Join(keys, ", ") + "}"
}
