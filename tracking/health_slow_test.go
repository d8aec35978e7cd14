package tracking

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/base/trouble"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestSlowLookupsAreReportedOnlyIfCancelledJobsCanStart(t *testing.T) {
	for policy, want := range map[OutagePolicy]int{OutageRun: 1, OutageWait: 0} {
		t.Run(string(policy), func(t *testing.T) {
			withRig(t, Options{}, func(t *testing.T, r *rig) {
				var journal trouble.Journal
				journal.Watch(r.Tracker, "tracking")
				r.ExtensionWith("p", policy)
				r.backend.before(func(method string) error {
					if method == "Markers" {
						<-time.After(slowLookup)
					}
					return nil
				})
				for range 2 * outageWait / slowLookup {
					testenv.Must(t, errorOf(r.lookUp(r.ctx, []string{"j"})))
				}
				equal(t, "troubles", len(journal.Current()), want)
			})
		})
	}
}
