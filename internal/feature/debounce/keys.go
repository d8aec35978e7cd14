package debounce

import (
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/duplicate"
	"github.com/goconsumer/consumer/internal/errtext"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// sequenceMember is the member of meta with a job's sequence number. It is a string, because
	// some JSON libraries round numbers of this size.
	sequenceMember = "debounceSeq"
	// leaseSuffix follows a key in the name of the lease that its running job holds.
	leaseSuffix = ":run"
	maxIDBytes  = 255
)

// keys are the debounce keys of one process.
type keys struct {
	open     func() (*state.Store, error)
	process  string
	defaults config.Debounce
}

func hasKey(job *core.Job) bool { return duplicate.DebounceKey(job) != "" }

// isDebounced is false for a replay, which an operator wants to run.
func isDebounced(job *core.Job) bool { return hasKey(job) && job.Meta.Replayed() == 0 }

// storeKey has a hash tag, so that a script can read the lease too.
func (k *keys) storeKey(job *core.Job) string {
	return "debounce:{" + strings.TrimPrefix(state.Key("debounce", k.process, duplicate.DebounceKey(job)), "debounce:") + "}"
}

// sequenceOf returns "0" for a replay and for a job that bypassed publish.
func sequenceOf(job *core.Job) string {
	n, err := strconv.ParseUint(job.Meta.String(sequenceMember), 10, 52) // exact in Lua
	if err != nil || job.Meta.Replayed() > 0 {
		return "0"
	}
	return strconv.FormatUint(n, 10)
}

// call describes a job to a script. The second argument is equal for the copies of a publish that
// its sender has repeated, and 0 if that cannot be known.
func (k *keys) call(job *core.Job) state.Call {
	var publish uint64
	if id := state.MetaText(job, "publishId"); id != "" {
		publish = xxhash.Sum64String(job.ID+"\xff"+id)>>12 | 1
	}
	return state.Call{Key: k.storeKey(job), Args: []string{sequenceOf(job), strconv.FormatUint(publish, 10), errtext.Cut(job.ID, maxIDBytes)}}
}
