package history

import (
	"math"
)

// Scopes say whose jobs a number covers.
const (
	ScopeFleet = "fleet" // all hosts that share the state store
	ScopeHost  = "host"  // one host
)

func (t *tally) figures(seconds float64) Figures {
	perSecond := func(n float64) float64 { return math.Round(1e6*n/seconds) / 1e6 }
	return Figures{
		Completed: int64(t[completed]), Discarded: int64(t[discarded]), Dead: int64(t[dead]), Failed: int64(t.failed()),
		Rate: perSecond(t.finished()), FailureRate: perSecond(t.failed()),
		WaitSeconds: t.mean(waitSum, waitBins), WaitP50Seconds: t.quantile(waitBins, 0.5), WaitP95Seconds: t.quantile(waitBins, 0.95),
		RunSeconds: t.mean(runSum, runBins), RunP50Seconds: t.quantile(runBins, 0.5), RunP95Seconds: t.quantile(runBins, 0.95),
	}
}
