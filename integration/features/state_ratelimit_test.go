package features

import (
	"slices"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Load can only slow jobs down, so this test asserts the upper bound and logs the rate.
// The root package tests both bounds on a simulated clock.
func TestThreeHostsShareARateLimit(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, by := range map[string]string{"process": "", "tenant": ", by: meta.tenantId"} {
		t.Run(name, func(t *testing.T) {
			e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
				testserver.AdmitHeavy(t)
				l, _ := newStateLab(t, b, "rate_limit: {limit: 100, per: 1s"+by+"}", "isolation: os")
				b.Push(t, "play", jobsWithMeta(1, "tenantId", "warm-up"))
				hosts := startHosts(l, 3)
				before, total := awaitRuns(l, 1)[0].Start, e2e.Sized(500, 1200)
				b.Push(t, "play", append(jobsWithMeta(total, "tenantId", "busy"), jobsWithMeta(1, "tenantId", "quiet")...))
				runs := slices.Clone(awaitRuns(l, total+2)[1:])
				slices.SortFunc(runs, func(a, b e2e.Run) int { return int(a.Start - b.Start) })
				if took := runs[total].Start - before; took < int64(total)*10*95/100 {
					t.Errorf("%d jobs started within %d ms", total, took)
				}
				first := runs[0].Start
				inWindow, _ := slices.BinarySearchFunc(runs, first+10_000, func(r e2e.Run, end int64) int { return int(r.Start - end) })
				t.Logf("%d of %d jobs in the first 10 s, all in %d ms, %d deferrals", inWindow, len(runs), runs[total].Start-first, logged(hosts, "job.deferred"))
				for _, run := range runs {
					if run.Attempt != 1 {
						t.Errorf("waiting cost an attempt: %+v", run)
					}
					if run.ID == "quiet/0" && by != "" {
						t.Logf("the other tenant started after %d ms", run.Start-first)
					}
				}
			})
		})
	}
}
