package debounce

import (
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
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

func (k *keys) storeKey(job *core.Job) string {
	return k.nameOf(duplicate.Typed(job, duplicate.DebounceKey(job)))
}

// nameOf has a hash tag, so that a script can read the lease too.
func (k *keys) nameOf(key string) string {
	return "debounce:{" + k.process + ":" + state.Hash(key) + "}"
}

// sequenceOf returns 0 for a replay and for a job that bypassed publish.
func sequenceOf(job *core.Job) uint64 {
	if job.Meta.Replayed() > 0 {
		return 0
	}
	return parseNumber(strings.TrimPrefix(job.Meta.String(sequenceMember), typedMark))
}

// parseNumber returns 0 for a text that is no number, or too large to be exact in Lua.
func parseNumber(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 52)
	if err != nil {
		return 0
	}
	return n
}

func formatNumber(n uint64) string { return strconv.FormatUint(n, 10) }

// describe returns a job as the store sees it.
func (k *keys) describe(job *core.Job) storedJob {
	described := storedJob{key: k.storeKey(job), id: errtext.Cut(job.ID, maxIDBytes), sequence: sequenceOf(job)}
	id := job.Meta.Text("publishId")
	if id != "" {
		described.publish = xxhash.Sum64String(job.ID+"\xff"+id)>>12 | 1
	}
	return described
}
