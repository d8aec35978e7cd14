// Package riskcheck lets our drivers report the broker settings that can lose jobs.
package riskcheck

import (
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
)

// Interval is how often a source repeats its checks for risks, since
// broker settings can change while it runs.
const Interval = time.Minute

// Report reports all current findings of one check and replaces its earlier
// findings. check becomes a metric label, so it must be a constant.
func Report(n core.Notices, check string, risks []snapshot.Risk) {
	n.Event(&core.Event{Kind: eventkind.Risks, Cause: check, N: len(risks), Risks: risks})
}
