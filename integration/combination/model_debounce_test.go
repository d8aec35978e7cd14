package combination

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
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
		if (next.action != actPublish && next.action != actOutbox) || job.uniqueKey != "" {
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
		testenv.Must(t, errors.Join(meta.Set("debounceKey", k.debounceKey), meta.Set("debounceMs", debounceWait.Milliseconds()), meta.Set("debounceMaxMs", 0)))
	}
	if k.debounceKey == cappedKey {
		testenv.Must(t, meta.Set("debounceMaxMs", 2*debounceWait.Milliseconds()))
	}
	if k.untilFinishedKey != "" {
		testenv.Must(t, errors.Join(meta.Set("uniqueKey", k.untilFinishedKey), meta.Set("uniqueUntil", "finished")))
	}
}

func (p *publish) sharesBurstWith(other *publish) bool {
	return p.debounceKey != "" && p.debounceKey == other.debounceKey && p.jobType == other.jobType
}

func sharesDebounceKey(a, b *run) bool {
	return a.publish.sharesBurstWith(b.publish) && a.hold.process == b.hold.process
}

// supersedes is false for a replay, whose identity ends with its count.
func (p *publish) supersedes(h *hold) bool {
	older := h.publish
	isMovedThere := slices.ContainsFunc(p.holds, func(own *hold) bool { return own.process == h.process })
	hasSameKey := p.sharesBurstWith(older) && (p.process == h.process || isMovedThere)
	return hasSameKey && p.original() && p.Serial > older.Serial && strings.HasSuffix(older.identity, "/0")
}

func (m model) mayBeSuperseded(p *publish) bool {
	return slices.ContainsFunc(m.publishes, func(newer *publish) bool { return slices.ContainsFunc(p.holds, newer.supersedes) })
}

func (m model) debounceHolds() {
	for i, r := range m.runs {
		p := r.publish
		for _, other := range rivalsOf(r, m.runs[:i], sharesDebounceKey) {
			reason := m.mayLoseLease(other, other.End)
			m.expectUnless(reason, p, !other.End.After(r.Start), "%s started at %s while %s ran", p, m.clock(r.Start), other.publish)
		}
		if p.debounceKey == "" || p.debounceKey == cappedKey || p.takenBy(r.Start, actMove, actEmpty) {
			continue
		}
		early := debounceWait - r.Start.Sub(p.cause.begin)
		m.expect(p, !p.original() || early <= time.Millisecond, "%s started %s early", p, early)
		// The store takes a job with the id of the latest row of the outbox for a republished copy of that row.
		mayBeACopy := slices.ContainsFunc(m.publishes, func(newer *publish) bool {
			return newer.id == p.id && newer.cause.is(actOutbox) && newer.supersedes(r.hold)
		})
		for _, newer := range m.publishes {
			if newer.confirmed && newer.process == r.hold.process && newer.supersedes(r.hold) && !mayBeACopy && newer.cause.end.Before(r.Start) {
				reason := m.mayMissStore(stateStore, newer.cause.begin, newer.cause.end)
				m.expectUnless(reason, p, !m.admittedAt(r).After(newer.cause.end), "%s started at %s although %s superseded it", p, m.clock(r.Start), newer)
			}
		}
	}
}
