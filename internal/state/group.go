package state

import (
	"strings"

	"github.com/goconsumer/consumer/core"
)

// GroupOf returns the value that selects a job's limit. by is the setting of that name: empty,
// "type" or a meta key.
func GroupOf(job *core.Job, by string) string {
	switch by {
	case "":
		return ""
	case "type":
		return job.Type
	}
	return MetaText(job, strings.TrimPrefix(by, "meta."))
}
