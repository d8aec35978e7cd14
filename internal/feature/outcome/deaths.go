package outcome

import (
	"hash/crc32"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

const (
	// maxCauses bounds the causes of death that one minute has.
	maxCauses = 3
	// maxDigests bounds Deaths.Digests for all minutes of a type together.
	maxDigests = 200
	// maxReplayCounts bounds the entries of Deaths.ByReplays.
	maxReplayCounts = 16
)

// Deaths counts the deaths of one cause within one minute.
type Deaths struct {
	Latest time.Time `json:"latest"`
	// Since is when the deaths of the type began, which may be before DeathWindow. Earlier releases leave it out.
	Since time.Time `json:"since,omitzero"`
	Jobs  int64     `json:"jobs"`
	// Cause is empty beyond maxCauses.
	Cause string `json:"cause,omitempty"`
	// ByReplays counts the deaths of replayed jobs by the number of their replays.
	ByReplays map[int]int64 `json:"by_replays,omitempty"`
	// Digests stands for the ids of the first jobs. Its elements never change.
	Digests []uint32 `json:"digests,omitempty"`
}

// DeadJobs returns the number of jobs that have died within DeathWindow.
func (f *Failures) DeadJobs() int64 { return countJobs(f.Deaths) }

// countJobs counts a job once, although it may have died again after a replay, and on another host. There are at
// least as many jobs as ids, and as deaths after any one number of replays. The first bound is exact for a few
// jobs, and the second for many that are replayed together.
func countJobs(minutes []Deaths) int64 {
	ids := map[uint32]bool{}
	byReplays := map[int]int64{}
	for _, minute := range minutes {
		for _, digest := range minute.Digests {
			ids[digest] = true
		}
		byReplays[0] += minute.Jobs
		for replays, deaths := range minute.ByReplays {
			byReplays[replays] += deaths
			byReplays[0] -= deaths
		}
	}
	jobs := int64(len(ids))
	for _, deaths := range byReplays {
		jobs = max(jobs, deaths)
	}
	return jobs
}

// DeathsByCause counts the jobs of each cause. The cause that has begun last comes last.
func (f *Failures) DeathsByCause() (causes []Deaths) {
	minutes := map[string][]Deaths{}
	for _, minute := range slices.SortedFunc(slices.Values(f.Deaths), func(a, b Deaths) int { return a.Latest.Compare(b.Latest) }) {
		if minutes[minute.Cause] == nil {
			causes = append(causes, Deaths{Cause: minute.Cause})
		}
		minutes[minute.Cause] = append(minutes[minute.Cause], minute)
	}
	for i := range causes {
		causes[i].Jobs = countJobs(minutes[causes[i].Cause])
	}
	return causes
}

func (f *Failures) addDeath(failure Failure) {
	since := failure.At
	if len(f.Dead) > 0 && len(f.Deaths) > 0 && failure.At.Sub(f.Dead[0].At) < DeathWindow {
		since = f.Deaths[len(f.Deaths)-1].Since
	}
	deaths := f.deathsOf(failure.Cause, failure.At)
	deaths.Since = since
	deaths.Latest = failure.At
	deaths.Jobs++
	if failure.replays > 0 {
		deaths.addReplay(failure.replays)
	}
	if failure.JobID != "" && f.digests() < maxDigests {
		deaths.Digests = append(deaths.Digests, crc32.ChecksumIEEE([]byte(failure.JobID)))
	}
	f.undoneAt = failure.At
	f.tallyAt(failure.At).Dead++
	f.Dead = keepExamples(slices.Insert(f.Dead, 0, failure), latestFirst)
}

func (d *Deaths) addReplay(replays int) {
	if d.ByReplays == nil {
		d.ByReplays = map[int]int64{}
	}
	if d.ByReplays[replays] > 0 || len(d.ByReplays) < maxReplayCounts {
		d.ByReplays[replays]++
	}
}

func (f *Failures) digests() (n int) {
	return slicex.Sum(f.Deaths, func(minute Deaths) int { return len(minute.Digests) })
}

// deathsOf returns the count of a cause in the minute of a time, which is the latest minute.
func (f *Failures) deathsOf(cause string, at time.Time) *Deaths {
	causes := 0
	for i, deaths := range slices.Backward(f.Deaths) {
		if deaths.Latest.Unix()/60 != at.Unix()/60 {
			break
		}
		if deaths.Cause == cause {
			return &f.Deaths[i]
		}
		causes++
	}
	if causes >= maxCauses && cause != "" {
		return f.deathsOf("", at)
	}
	f.Deaths = append(f.Deaths, Deaths{Cause: cause})
	return &f.Deaths[len(f.Deaths)-1]
}
