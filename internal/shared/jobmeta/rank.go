package jobmeta

import (
	"slices"

	"github.com/goconsumer/consumer/core"
)

// Rank numbers the priority of a job from 1, for critical, to 5, for low. Limits store it.
func Rank(job *core.Job) int {
	priority, _ := job.Meta.Priority()
	return slices.Index(core.Priorities(), priority) + 1
}
