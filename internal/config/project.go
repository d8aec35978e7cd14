package config

import (
	"slices"
)

// ProjectPrefix starts the name that init gives to the queue and the keys of a project.
const ProjectPrefix = "consumer-"

// IsNameFromInit reports whether init gives a name to a process.
func IsNameFromInit(name string) bool {
	return slices.Contains([]string{"job-postgres", "job-redis", "job-amqp", "job-kafka"}, name)
}
