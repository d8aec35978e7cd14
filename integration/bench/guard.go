package main

import (
	"math"
	"slices"
	"strings"
)

// leastNoise applies to a figure whose few samples happen to agree.
const leastNoise = 0.1

// guard compares one of our figures in a run with the published one.
type guard struct {
	label, contender           string
	published, bound, measured float64
	holds                      bool
}

// guards returns one for each published figure that the run has measured under the same conditions. The figure is a ratio
// if the row has a baseline, and any other is compared only on the same model of CPU.
func (r *report) guards(f family, published *report) (guards []guard) {
	if r.Options.Scale != published.Options.Scale {
		return nil
	}
	isSameMachine := r.Machine.CPU == published.Machine.CPU && r.Machine.CPUs == published.Machine.CPUs
	for _, h := range f.summary {
		for _, c := range f.contenders {
			before := published.shownSeries(h, c.name)
			now := r.shownSeries(h, c.name)
			baseline := published.shownSeries(h, f.limit)
			isRatio := c.name != f.limit && len(baseline) > 0 && !slices.Contains(baseline, 0)
			if isRatio {
				before = ratios(before, baseline)
				now = ratios(now, r.shownSeries(h, f.limit))
			}
			isComparable := isRatio || (isSameMachine && !h.relative)
			if isComparable && !isPeer(c.name) && len(before) > 0 && len(now) > 0 {
				guards = append(guards, newGuard(h, c.name, before, median(now)))
			}
		}
	}
	return guards
}

// newGuard takes as noise the largest distance of a published sample from their median.
func newGuard(h headline, contender string, samples []float64, measured float64) guard {
	g := guard{label: h.label, contender: contender, published: median(samples), measured: measured}
	noise := max(slices.Max(samples)-g.published, g.published-slices.Min(samples), leastNoise*math.Abs(g.published))
	isRate := h.value == "jobs_per_s" || h.value == "steps_per_s"
	if isRate {
		g.bound = g.published - noise
		g.holds = measured >= g.bound
	} else {
		g.bound = g.published + noise
		g.holds = measured <= g.bound
	}
	return g
}

// isPeer reports whether a contender runs none of this project's code.
func isPeer(contender string) bool {
	prefixes := []string{"raw", "sleep", "watermill", asynqName, riverName, bullMQ}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(contender, prefix) })
}
