// Package keycheck warns of the keys of idempotency, unique jobs and debounce that have no effect, or that drop
// other work than their publisher has meant. It changes no outcome, because a program may rely on either.
package keycheck

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

// recentKeys is how many keys a replica remembers at most. A mistake in a program recurs, so a sample finds it.
const recentKeys = 1024

// checksPerSecond bounds the cost for a replica that drains a backlog of jobs with keys.
const checksPerSecond = 2 * recentKeys

const bypassed = " has no effect on a message that is written directly to this broker: publish through a client, the REST API or the outbox"

// Feature watches the jobs of every process.
func Feature(s *host.Service) (host.Attachment, error) {
	return host.Attachment{Name: "keycheck", Changes: answerChange, Extend: func(p *config.Process) core.Extension {
		c := &checker{process: p, log: warn.New(s.Logger().With("process", p.Name)), seed: maphash.MakeSeed()}
		return core.Extension{Listener: c.listen}
	}}, nil
}

type checker struct {
	process *config.Process
	log     *warn.Log
	seed    maphash.Seed
	checks  atomic.Int64 // They are counted from the end of the latest rest.

	mu     sync.Mutex
	recent []keyUse // It is nil until the first key, and indexed by the key's hash.
}

// keyUse holds hashes, so that its size does not depend on the job.
type keyUse struct{ key, jobType uint64 }

func (c *checker) listen(e *core.Event) {
	if e.Kind != core.EventFinished || e.Job == nil || c.checks.Load() >= checksPerSecond {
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
	c.checkIdempotency(job)
	// An operator's replay or retry is neither debounced nor unique.
	if job.Meta.Replayed() > 0 {
		return
	}
	c.checkDebounce(job)
	c.checkUnique(job)
}

func (c *checker) checkIdempotency(job *core.Job) {
	key := job.Meta.Text("idempotencyKey")
	if key == "" {
		return
	}
	switch {
	case c.process.IdempotencyTTL > 0:
		c.checkSharing(job, "meta.idempotencyKey", key)
	case job.Origin() == nil: // A format may set the key unasked.
		c.warn("option.ignored", job, "meta.idempotencyKey has no effect, so duplicates run: set idempotency.ttl for the process")
	}
}

func (c *checker) checkDebounce(job *core.Job) {
	key := duplicate.DebounceKey(job)
	if key == "" {
		return
	}
	if job.Meta.Get("debounceSeq") == nil {
		c.warn("option.ignored", job, "meta.debounceKey"+bypassed)
		return
	}
	c.checkSharing(job, "meta.debounceKey", key)
}

// checkUnique cannot judge a key with a window, which leaves no mark in its job.
func (c *checker) checkUnique(job *core.Job) {
	if duplicate.UniqueKey(job) == "" || !duplicate.UntilFinished(job, false) {
		return
	}
	if job.Meta.Get(duplicate.OwnerMember) == nil {
		c.warn("option.ignored", job, "meta.uniqueKey"+bypassed)
	}
}

func (c *checker) checkSharing(job *core.Job, member, key string) {
	use := keyUse{key: maphash.Comparable(c.seed, [2]string{member, key}), jobType: maphash.String(c.seed, job.Type)}
	previous := c.swap(use)
	if previous.key == use.key && previous.jobType != use.jobType {
		c.warn("key.shared", job, "jobs of different types have the same "+member+", so one can be discarded for the other: put the type into the key")
	}
}

func (c *checker) swap(use keyUse) (previous keyUse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.recent == nil {
		c.recent = make([]keyUse, recentKeys)
	}
	slot := &c.recent[use.key%recentKeys]
	previous = *slot
	*slot = use
	return previous
}

func (c *checker) warn(event string, job *core.Job, detail string) {
	c.log.Warn(event, detail, "jobId", job.ID, "jobType", job.Type)
}
