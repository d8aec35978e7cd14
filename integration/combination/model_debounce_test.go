package combination

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	debounceWait = 600 * time.Millisecond
	cappedKey    = "capped" // the debounce key whose jobs have a maximum wait
)

// keySpec has the keys of a job for debounce and for unique until finished.
type keySpec struct{ debounceKey, untilFinishedKey string }

// addKeys gives some of the jobs a keySpec.
func (s *scenario) addKeys(r *rand.Rand) {
	for _, next := range s.steps {
		job := next.job
		if next.action != actPublish && next.action != actOutbox || job.uniqueKey != "" {
			continue
		}
		n := r.IntN(10)
		switch {
		case n < 5 && s.debounce && s.ordering != core.OrderingQueue:
			job.debounceKey, job.delay, job.deadline, job.partitionKey = pick(r, "plain", cappedKey), 0, 0, ""
		case n > 5 && s.untilFinished && next.action == actPublish:
			job.untilFinishedKey = pick(r, "f1", "f2")
		}
	}
}

func (k keySpec) apply(t *testing.T, meta *core.Meta) {
	if k.debounceKey != "" {
		must(t, errors.Join(meta.Set("debounceKey", k.debounceKey), meta.Set("debounceMs", debounceWait.Milliseconds())))
	}
	if k.debounceKey == cappedKey {
		must(t, meta.Set("debounceMaxMs", 2*debounceWait.Milliseconds()))
	}
	if k.untilFinishedKey != "" {
		must(t, errors.Join(meta.Set("uniqueKey", k.untilFinishedKey), meta.Set("uniqueUntil", "finished")))
	}
}

func (p *publish) sharesDebounceKey(other *publish) bool {
	return p.debounceKey != "" && p.debounceKey == other.debounceKey && p.process == other.process
}

// supersedes is false for a replay, whose identity ends with its count.
func (p *publish) supersedes(older *publish) bool {
	return p.sharesDebounceKey(older) && p.original() && p.Serial > older.Serial && strings.HasSuffix(older.identity, "/0")
}

func (m model) mayBeSuperseded(p *publish) bool {
	return slices.ContainsFunc(m.publishes, func(newer *publish) bool { return newer.supersedes(p) })
}

func (m model) debounceHolds() {
	for i, r := range m.runs {
		p := r.publish
		for _, other := range m.runs[:i] {
			if p.sharesDebounceKey(other.publish) && other.End.After(r.Start) && !m.mayLoseKey(other) {
				m.errorf("%s started at %s while %s ran", p, m.clock(r.Start), other.publish)
			}
		}
		if p.debounceKey == "" || p.debounceKey == cappedKey || m.mayRunAlone(r) {
			continue
		}
		if early := debounceWait - r.Start.Sub(p.cause.begin); p.original() && early > time.Millisecond {
			m.errorf("%s started %s early", p, early)
		}
		if p.jobType == "bulk" { // it counts as running once it has joined a batch
			continue
		}
		for _, newer := range m.publishes {
			recorded := newer.confirmed && m.downtime(stateStore, newer.cause.begin, newer.cause.end) == 0
			mayBeACopy := newer.id == p.id && newer.cause.is(actOutbox)
			if newer.supersedes(p) && recorded && !mayBeACopy && r.Start.Sub(newer.cause.end) > m.startLag {
				m.errorf("%s started at %s although %s superseded it", p, m.clock(r.Start), newer)
			}
		}
	}
}

// finishedOwner returns the latest publish that took a key until finished before the given step.
func (m model) finishedOwner(key string, before int) (owner *publish) {
	for _, p := range m.publishes {
		if p.confirmed && p.original() && p.cause.index < before && p.untilFinishedKey != "" && state.Key("unique", p.process, p.untilFinishedKey) == key {
			owner = p
		}
	}
	return owner
}

// lastRun returns the first run that finished the job of p, or nil.
func (m model) lastRun(p *publish) *run {
	if i := slices.IndexFunc(m.runs, func(r *run) bool { return r.publish.Serial == p.Serial && r.state() != "" }); i >= 0 {
		return m.runs[i]
	}
	return nil
}

func (m model) mayHaveFreedKey(p *publish, e *event) bool {
	last := m.lastRun(p)
	return last != nil && !last.End.After(e.end) || p.deadline > 0 || m.duplicate(p) ||
		m.has(func(c *event) bool { return c.index < e.index && c.mayCancel(p) }) ||
		m.downtime(stateStore, p.cause.begin, p.cause.end) > 0
}

func (m model) hasFreedKey(p *publish, at time.Time) bool {
	last := m.lastRun(p)
	return last != nil && at.Sub(last.End) > m.startLag && !m.redelivers() && !m.mayBeCancelled(p) &&
		m.downtime(stateStore, last.End, at)+m.downtime(trackingStore, last.End, at) == 0
}

// mayKeepKey reports whether a key may be left to expire: an operator was told to repeat a
// cancellation, or a host ended while it could not free the key.
func (m model) mayKeepKey(p *publish) bool {
	return m.has(func(e *event) bool {
		return e.mayCancel(p) && e.err != nil ||
			e.is(actCrash, actRestart) && m.downtime(stateStore, e.begin.Add(-state.LeaseTime/3), e.begin.Add(commitWait)) > 0
	})
}

func (m model) keysLastUntilFinished() {
	for _, e := range m.events {
		if !e.is(actPublish) || e.job.untilFinishedKey == "" {
			continue
		}
		owner := m.finishedOwner(state.Key("unique", e.job.process, e.job.untilFinishedKey), e.index)
		switch {
		case errors.Is(e.err, unique.ErrDuplicate) && owner != nil && m.hasFreedKey(owner, e.begin):
			m.errorf("%s was rejected at %s although %s had finished", e.job.id, m.clock(e.begin), owner)
		case e.err == nil && owner != nil && !m.mayHaveFreedKey(owner, e):
			m.errorf("%s lost its key to %s", owner, e.job.id)
		}
	}
	for key := range m.keys {
		if owner := m.finishedOwner(key, len(m.events)); owner != nil && !m.mayKeepKey(owner) {
			m.errorf("%s did not free its key", owner)
		}
	}
}
