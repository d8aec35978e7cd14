package concurrency

import (
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// Durations of the rules in this file, in microseconds.
const (
	claimTime = 750e3 // how long a refused holder counts as waiting; it asks again sooner
	// A holder waits this long before a freed place is kept for it. Until then the holder that frees a
	// place may reuse it, which is quicker.
	patience       = 500e3
	minReturnDelay = 100e3
	// A job is postponed for at most as long as its key has been full, within these bounds, so a wrong
	// estimate idles the key no longer than that. The first applies while run times are unknown.
	guessHorizon, minHorizon, maxHorizon = 10e6, 30e6, 900e6
	// busyGap is the time without a refusal that ends a busy period.
	busyGap = 1e6
)

// places is the state of one key. Its times are Unix microseconds on the store's clock, or 0.
type places struct {
	// cost is the moving average of how long a job has its place, or 0 if that is unknown.
	cost float64
	// freedAt is when a job last ended.
	freedAt float64
	// fullSince and refusedAt are the first and the latest refusal of the current busy period.
	fullSince, refusedAt float64
	// nextReturn is the return time for the next postponed job. returnInterval is the spacing of the last ones.
	nextReturn, returnInterval float64
	entries                    []holderEntry
}

// holderEntry is what one holder has told the store.
type holderEntry struct {
	Holder   string `json:"holder"`
	Sequence int    `json:"sequence"`
	Running  int    `json:"running"`
	// RunningUntil is the end of the lease, after which Running no longer counts.
	RunningUntil float64 `json:"running_until_us"`
	Waiting      int     `json:"waiting"`
	// WaitingSince is the time since which the owner has waited without getting a place.
	WaitingSince float64 `json:"waiting_since_us"`
	// WaitingUntil is the time after which Waiting no longer counts.
	WaitingUntil float64 `json:"waiting_until_us"`
}

// sender is the holder that makes a call.
type sender struct {
	holder          string
	sequence, limit int
}

// apply replaces a holder's entry. A call that timed out can arrive after a later one, so it changes
// nothing if its sequence number is lower.
func (p *places) apply(from sender, u update, now float64) (_ answer, applied bool) {
	own := holderEntry{Holder: from.holder, Sequence: from.sequence, WaitingSince: now - inMicros(u.waited)}
	var others []holderEntry
	ahead := 0
	for _, e := range p.entries {
		switch {
		case e.Holder == from.holder && e.Sequence > from.sequence:
			return answer{}, false
		case e.Holder == from.holder:
			own.WaitingUntil = e.WaitingUntil
		case max(e.RunningUntil, e.WaitingUntil) > now:
			others = append(others, e)
			if e.WaitingUntil > now && e.WaitingSince < min(own.WaitingSince, now-patience) {
				ahead++
			}
		}
	}
	p.entries = others
	taken := p.usage(now)

	granted := max(min(u.want, from.limit-taken.Running-u.running-ahead), 0)
	own.Running = u.running + granted
	own.Waiting = u.waiting - granted
	if granted > 0 {
		own.WaitingSince = now
	}
	p.countEnded(u, now)
	if granted < u.want {
		p.countRefusal(now)
		own.WaitingUntil = now + claimTime
	}
	p.enter(own, now)

	a := p.postpone(u, from.limit, now)
	a.granted = granted
	a.running = taken.Running + own.Running
	a.backlog = taken.Waiting + own.Waiting + p.postponed(now)
	return a, true
}

func (p *places) enter(own holderEntry, now float64) {
	if own.Waiting == 0 {
		own.WaitingUntil = 0
	}
	if own.Running > 0 {
		own.RunningUntil = now + inMicros(state.LeaseTime)
	}
	if max(own.RunningUntil, own.WaitingUntil) > now {
		p.entries = append(p.entries, own)
	}
}

// countEnded lets an outlier raise the average only a little.
func (p *places) countEnded(u update, now float64) {
	if u.ended == 0 {
		return
	}
	sample := max(inMicros(u.cost), 1)
	if p.cost == 0 {
		p.cost = sample
	} else {
		p.cost += (min(sample, 4*p.cost) - p.cost) * min(float64(u.ended)/8, 1)
	}
	p.freedAt = now
}

func (p *places) countRefusal(now float64) {
	if now-p.refusedAt > busyGap { // the jobs that were postponed left a gap
		p.fullSince = now
		p.nextReturn = 0
	}
	p.refusedAt = now
}

// postpone estimates the cost of a job, and gives return times to the jobs that ask for one.
func (p *places) postpone(u update, limit int, now float64) answer {
	estimate, horizon := p.cost, max(now-p.fullSince, minHorizon)
	if p.cost == 0 || now-p.freedAt > 2*p.cost {
		estimate, horizon = max(now-p.freedAt, 0), max(now-p.freedAt, guessHorizon)
	}
	if p.cost == 0 {
		estimate = max(estimate, inMicros(u.cost))
	}
	if u.postpone == 0 {
		return answer{cost: fromMicros(estimate)}
	}
	// Postponed jobs return a fifth faster than they can run: one that is early is postponed again,
	// while one that is late leaves a place empty.
	pace := max(estimate/float64(limit)/1.2, 1)
	if p.nextReturn > now && pace < p.returnInterval/2 {
		p.nextReturn = now + (p.nextReturn-now)*pace/p.returnInterval
	}
	last := max(p.nextReturn, now+min(horizon, maxHorizon))
	first := min(max(p.nextReturn, now+max(estimate/2, minReturnDelay)), last)
	spaced := min(float64(u.postpone), math.Floor((last-first)/pace))
	p.nextReturn = first + spaced*pace
	p.returnInterval = pace
	return answer{cost: fromMicros(estimate), delay: fromMicros(first - now), spaced: int(spaced), interval: fromMicros(pace)}
}

func (p *places) postponed(now float64) int {
	if p.nextReturn <= now {
		return 0
	}
	return int(math.Ceil((p.nextReturn - now) / max(p.returnInterval, 1)))
}

func (p *places) usage(now float64) KeyUsage {
	usage := KeyUsage{Postponed: p.postponed(now)}
	for _, e := range p.entries {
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
func (p *places) end(now float64) float64 {
	end := min(p.nextReturn, now+busyGap)
	for _, e := range p.entries {
		end = max(end, e.RunningUntil, e.WaitingUntil)
	}
	return end
}

func inMicros(d time.Duration) float64 { return float64(max(d, 0).Microseconds()) }

func fromMicros(micros float64) time.Duration { return duration(int64(math.RoundToEven(micros))) }
