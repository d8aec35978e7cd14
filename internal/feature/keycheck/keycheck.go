// Package keycheck warns of unique and debounce keys that have no effect, because their jobs have bypassed the publisher.
package keycheck

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

// checksPerSecond bounds the cost for a replica that drains a backlog of jobs with keys. A mistake in a program
// recurs, so a sample finds it.
const checksPerSecond = 2048

// Attachment watches the jobs of every process.
func Attachment(logger *slog.Logger) host.Attachment {
	return host.Attachment{Name: "keycheck", Extend: func(p *config.Process) core.Extension {
		c := &checker{log: warn.New(logger.With("process", p.Name))}
		return core.Extension{Listener: c.listen}
	}}
}

type checker struct {
	log    *warn.Log
	checks atomic.Int64 // They are counted from the end of the latest rest.
}

func (c *checker) listen(e *core.Event) {
	if e.Kind != eventkind.Finished || e.Job == nil || c.checks.Load() >= checksPerSecond {
		return
	}
	job := e.Job
	// Nearly all jobs have no key, and a search is faster than parsing.
	if !bytes.Contains(job.Meta.JSON(), []byte(`Key"`)) {
		return
	}
	if c.checks.Add(1) == checksPerSecond {
		time.AfterFunc(time.Second, func() { c.checks.Store(0) })
	}
	// An operator's replay or retry is neither debounced nor unique.
	if job.Meta.Replayed() > 0 {
		return
	}
	if duplicate.DebounceKey(job) != "" && job.Meta.Get("debounceSeq") == nil {
		c.warn(job, "meta.debounceKey")
	}
	// A unique key with a window leaves no mark in its job.
	if duplicate.UniqueKey(job) != "" && duplicate.UntilFinished(job, false) && job.Meta.Get(duplicate.OwnerMember) == nil {
		c.warn(job, "meta.uniqueKey")
	}
}

func (c *checker) warn(job *core.Job, member string) {
	const bypassed = " has no effect on a message that is written directly to this broker: publish through a client, the REST API or the outbox"
	c.log.Warn("option.ignored", member+bypassed, "jobId", job.ID, "jobType", job.Type)
}
