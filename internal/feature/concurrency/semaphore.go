package concurrency

import (
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// Durations of the rules in this file, in microseconds.
const (
	claimTime = 750e3 // how long a refused owner counts as waiting; it asks again sooner
	// An owner waits this long before a freed permit is kept for it. Until then the owner that frees a
	// permit may reuse it, which is quicker.
	patience       = 500e3
	minReturnDelay = 100e3
	// A job is postponed for at most as long as its key has been full, within these bounds, so a wrong
	// estimate idles the key no longer than that. The first applies while run times are unknown.
	guessHorizon, minHorizon, maxHorizon = 10e6, 30e6, 900e6
	// busyGap is the time without a refusal that ends a busy period.
	busyGap = 1e6
)

// semaphore is the stored state of one key. Its times are Unix microseconds on the store's clock, or 0.
type semaphore struct {
	// cost is the moving average of how long a job has its permit, or 0 if that is unknown.
	cost float64
	// freedAt is when a job last ended.
	freedAt float64
	// fullSince and refusedAt are the first and the latest refusal of the current busy period.
	fullSince, refusedAt float64
	// nextReturn is the return time for the next postponed job. returnInterval is the spacing of the last ones.
	nextReturn, returnInterval float64
	entries                    []ownerEntry
}

// ownerEntry is what one owner has told the store.
type ownerEntry struct {
	// Owner is the id of a limiter. Its stored name is "holder".
	Owner    string `json:"holder"`
	Sequence int    `json:"sequence"`
	Running  int    `json:"running"`
	// RunningUntil is the end of the lease, after which Running no longer counts.
	RunningUntil float64 `json:"running_until_us"`
	Waiting      int     `json:"waiting"`
	// WaitingSince is the time since which the owner has waited without getting a permit.
	WaitingSince float64 `json:"waiting_since_us"`
	// WaitingUntil is the time after which Waiting no longer counts.
	WaitingUntil float64 `json:"waiting_until_us"`
	// Rank is that of the most urgent waiting job. It is 0 without priorities, and after a write by a release that does not know it.
	Rank int `json:"rank,omitempty"`
}

// permitsBefore returns how many free permits are kept for e while another owner asks.
func (e ownerEntry) permitsBefore(asker ownerEntry, now float64) int {
	differs := e.Rank > 0 && asker.Rank > 0 && e.Rank != asker.Rank
	switch {
	case e.WaitingUntil <= now:
		return 0
	case differs && e.Rank < asker.Rank:
		return e.Waiting
	case !differs && e.WaitingSince < min(asker.WaitingSince, now-patience):
		return 1
	}
	return 0
}

// sender is the owner that makes a call.
type sender struct {
	owner    string
	sequence int
}

// apply replaces an owner's entry. A call that timed out can arrive after a later one, so it changes
// nothing if its sequence number is lower.
func (s *semaphore) apply(from sender, u update, now float64) (_ answer, applied bool) {
	own := ownerEntry{Owner: from.owner, Sequence: from.sequence, WaitingSince: now - inMicros(u.waited), Rank: u.rank}
	var others []ownerEntry
	ahead := 0
	for _, e := range s.entries {
		switch {
		case e.Owner == from.owner && e.Sequence > from.sequence:
			return answer{}, false
		case e.Owner == from.owner:
			own.WaitingUntil = e.WaitingUntil
		case max(e.RunningUntil, e.WaitingUntil) > now:
			others = append(others, e)
			ahead += e.permitsBefore(own, now)
		}
	}
	s.entries = others
	if u.isRepaced {
		s.nextReturn = 0
	}
	taken := s.usage(now)

	granted := max(min(u.want, u.limit-taken.Running-u.running-ahead), 0)
	own.Running = u.running + granted
	own.Waiting = u.waiting - granted
	if granted > 0 {
		own.WaitingSince = now
	}
	s.countEnded(u, now)
	if granted < u.want {
		s.countRefusal(now)
		own.WaitingUntil = now + claimTime
	}
	s.enter(own, now)

	a := s.postpone(u, now)
	a.granted = granted
	a.running = taken.Running + own.Running
	a.backlog = taken.Waiting + own.Waiting + s.postponed(now)
	return a, true
}

func (s *semaphore) enter(own ownerEntry, now float64) {
	if own.Waiting == 0 {
		own.WaitingUntil = 0
	}
	if own.Running > 0 {
		own.RunningUntil = now + inMicros(state.LeaseTime)
	}
	if max(own.RunningUntil, own.WaitingUntil) > now {
		s.entries = append(s.entries, own)
	}
}

// countEnded lets an outlier raise the average only a little.
func (s *semaphore) countEnded(u update, now float64) {
	if u.ended == 0 {
		return
	}
	sample := max(inMicros(u.cost), 1)
	if s.cost == 0 {
		s.cost = sample
	} else {
		s.cost += (min(sample, 4*s.cost) - s.cost) * min(float64(u.ended)/8, 1)
	}
	s.freedAt = now
}

func (s *semaphore) countRefusal(now float64) {
	if now-s.refusedAt > busyGap { // the jobs that were postponed left a gap
		s.fullSince = now
		s.nextReturn = 0
	}
	s.refusedAt = now
}

// postpone estimates the cost of a job, and gives return times to the jobs that ask for one.
func (s *semaphore) postpone(u update, now float64) answer {
	estimate, horizon := s.cost, max(now-s.fullSince, minHorizon)
	if s.cost == 0 || now-s.freedAt > 2*s.cost {
		estimate, horizon = max(now-s.freedAt, 0), max(now-s.freedAt, guessHorizon)
	}
	if s.cost == 0 {
		estimate = max(estimate, inMicros(u.cost))
	}
	if u.postpone == 0 {
		return answer{cost: fromMicros(estimate)}
	}
	// Postponed jobs return a fifth faster than they can run: one that is early is postponed again,
	// while one that is late leaves a permit unused.
	pace := max(estimate/float64(u.limit)/1.2, 1)
	if s.nextReturn > now && pace < s.returnInterval/2 {
		s.nextReturn = now + (s.nextReturn-now)*pace/s.returnInterval
	}
	last := max(s.nextReturn, now+min(horizon, maxHorizon))
	first := min(max(s.nextReturn, now+max(estimate/2, minReturnDelay)), last)
	spaced := min(float64(u.postpone), math.Floor((last-first)/pace))
	s.nextReturn = first + spaced*pace
	s.returnInterval = pace
	return answer{cost: fromMicros(estimate), delay: fromMicros(first - now), spaced: int(spaced), interval: fromMicros(pace)}
}

func (s *semaphore) postponed(now float64) int {
	if s.nextReturn <= now {
		return 0
	}
	return int(math.Ceil((s.nextReturn - now) / max(s.returnInterval, 1)))
}

func (s *semaphore) usage(now float64) KeyUsage {
	usage := KeyUsage{Postponed: s.postponed(now)}
	for _, e := range s.entries {
		if e.RunningUntil > now {
			usage.Running += e.Running
		}
		if e.WaitingUntil > now {
			usage.Waiting += e.Waiting
		}
	}
	return usage
}

// end returns the time from which the key tells nothing.
func (s *semaphore) end(now float64) float64 {
	end := min(s.nextReturn, now+busyGap)
	for _, e := range s.entries {
		end = max(end, e.RunningUntil, e.WaitingUntil)
	}
	return end
}

func inMicros(d time.Duration) float64 { return float64(max(d, 0).Microseconds()) }

func fromMicros(micros float64) time.Duration { return duration(int64(math.RoundToEven(micros))) }
