package waiting

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

const (
	maxKeyBytes = 100
	// A report names listedKeys keys. The tally remembers keptKeys from one report to the next, so
	// that a key can work its way up, and takes new ones up to maxKeys.
	listedKeys, keptKeys, maxKeys = 50, 500, 10_000
	// slotLength is the resolution of return times.
	slotLength = 250 * time.Millisecond
)

// tally counts the jobs that one engine has postponed and that have not returned.
type tally map[groupID]*slots

type groupID struct{ reason, key string }

func idOf(w snapshot.Waiter) groupID { return groupID{w.Reason, errtext.CutEnd(w.Label, maxKeyBytes)} }

func (id groupID) unnamed() groupID { return groupID{reason: id.reason} }

// slots has the jobs of one group by their return time, in slotLength since 1970.
type slots struct {
	byReturn map[int64]jobs
	total    int64
}

// jobs is a number of jobs, with the due time of the oldest in Unix milliseconds.
type jobs struct{ n, due int64 }

func (a jobs) plus(b jobs) jobs {
	if a.n == 0 {
		return b
	}
	return jobs{a.n + b.n, min(a.due, b.due)}
}

func slotOf(t time.Time) int64 { return t.UnixMilli() / slotLength.Milliseconds() }

// add counts a job that returns at the given time.
func (t tally) add(w snapshot.Waiter, returns time.Time) {
	id := idOf(w)
	if t[id] == nil && len(t) >= maxKeys {
		id = id.unnamed()
	}
	t.addTo(id, slotOf(returns), jobs{1, w.Due.UnixMilli()})
}

func (t tally) addTo(id groupID, slot int64, more jobs) {
	s := t.of(id)
	s.byReturn[slot] = s.byReturn[slot].plus(more)
	s.total += more.n
}

func (t tally) of(id groupID) *slots {
	if t[id] == nil {
		t[id] = &slots{byReturn: map[int64]jobs{}}
	}
	return t[id]
}

// trim forgets the jobs that have returned, and the names of all but the busiest keys.
func (t tally) trim(now time.Time) {
	current := slotOf(now)
	for id, s := range t {
		for slot, returned := range s.byReturn {
			if slot < current {
				s.total -= returned.n
				delete(s.byReturn, slot)
			}
		}
		if s.total == 0 {
			delete(t, id)
		}
	}
	t.keepBusiest(keptKeys)
}

// keepBusiest merges all but n keys into the groups without a key.
func (t tally) keepBusiest(n int) {
	if len(t) <= n {
		return
	}
	named := slices.DeleteFunc(slices.Collect(maps.Keys(t)), func(id groupID) bool { return id.key == "" })
	smallsort.Stable(named, func(a, b groupID) int { return cmp.Or(cmp.Compare(t[b].total, t[a].total), cmp.Compare(a.key, b.key)) })
	for _, id := range named[min(n, len(named)):] {
		for slot, moved := range t[id].byReturn {
			t.addTo(id.unnamed(), slot, moved)
		}
		delete(t, id)
	}
}

// inWorker is the slot of the jobs that wait in memory, in the copy that report makes.
const inWorker = -1

// report describes the tally together with the jobs that wait in memory.
func (t tally) report(waiters []snapshot.Waiter, now time.Time) (r report) {
	t.trim(now)
	all := make(tally, len(t))
	for id, s := range t {
		all[id] = &slots{maps.Clone(s.byReturn), s.total}
	}
	for _, w := range waiters {
		all.addTo(idOf(w), inWorker, jobs{1, w.Due.UnixMilli()})
	}
	all.keepBusiest(listedKeys)
	for id, s := range all {
		r.Groups = append(r.Groups, s.group(id, now))
	}
	return r
}

// group merges the slots into cohorts, each twice as long as the one before. Their times matter only
// once the engine has stopped reporting.
func (s *slots) group(id groupID, now time.Time) group {
	g := group{Reason: id.reason, Key: id.key}
	cohorts := map[int]cohort{}
	for slot, j := range s.byReturn {
		waited := max(now.UnixMilli()-j.due, 0)
		if slot == inWorker {
			g.InWorker = cohort{Jobs: j.n, Waited: waited}
			continue
		}
		ahead := slot - slotOf(now)
		from := ahead * slotLength.Milliseconds()
		size := bits.Len64(uint64(ahead))
		c, exists := cohorts[size]
		if !exists {
			c.From = from
		}
		cohorts[size] = cohort{c.Jobs + j.n, max(c.Waited, waited), min(c.From, from), max(c.To, from+slotLength.Milliseconds())}
	}
	g.Postponed = slices.Collect(maps.Values(cohorts))
	return g
}
