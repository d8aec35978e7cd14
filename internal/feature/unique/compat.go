package unique

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
)

// typedMark starts the owner of a key that belongs to a type. A job with another owner has a formerKey.
const typedMark = "t:"

// formerKey is the key that releases before 1.0 took for a job. It holds for every type.
func formerKey(process string, job *core.Job) string {
	return state.Key("unique", process, job.Meta.Text("uniqueKey"))
}
