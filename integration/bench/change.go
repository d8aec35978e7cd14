package main

import (
	"math"
)

// tolerance is the largest loss that counts as none.
const tolerance = 0.05

// The verdicts on a change.
const (
	verdictSame    = "no worse"
	verdictUnclear = "unclear"
	verdictWorse   = "WORSE"
	verdictMissing = "MISSING"
)

// change has the samples of one figure, in pairs of a release and this tree.
type change struct {
	row, contender, value string
	before, after         []float64
}

// losses has a factor for each pair, which is above 1 if this tree did worse.
func (c change) losses() []float64 {
	if c.value == "jobs_per_s" {
		return ratios(c.before, c.after)
	}
	return ratios(c.after, c.before)
}

func (c change) looksWorse() bool { return median(c.losses()) > 1+tolerance }

// verdict calls a loss real if its mean is three standard errors above none.
func (c change) verdict() string {
	losses := c.losses()
	if len(losses) < 2 {
		return verdictMissing
	}
	if !c.looksWorse() {
		return verdictSame
	}
	pairs := float64(len(losses))
	var mean, variance float64
	for _, loss := range losses {
		mean += math.Log(loss) / pairs
	}
	for _, loss := range losses {
		deviation := math.Log(loss) - mean
		variance += deviation * deviation / (pairs - 1)
	}
	if mean > 3*math.Sqrt(variance/pairs) {
		return verdictWorse
	}
	return verdictUnclear
}
