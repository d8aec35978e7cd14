package status

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
)

func TestWaitAfterAnOutageIsAWarningUnlessAProcessHasFailed(t *testing.T) {
	hostIn := func(s supervision.State, reason string) fleet.HostStatus {
		var h fleet.HostStatus
		h.Processes = []fleet.HostProcess{{Process: "mail", State: string(s), Reason: reason}}
		return h
	}
	waiting := hostIn(supervision.StateRetrying, state.GraceReason)
	cutOff := hostIn(supervision.StateRetrying, "connection refused")
	failed := hostIn(supervision.StateFailed, "no such table")
	for name, test := range map[string]struct {
		hosts    []fleet.HostStatus
		severity string
		message  string
	}{
		"the first host is back": {[]fleet.HostStatus{waiting, cutOff}, Warning, "is waiting"},
		"the last host is back":  {[]fleet.HostStatus{cutOff, waiting}, Warning, "is waiting"},
		"no host is back":        {[]fleet.HostStatus{cutOff, cutOff}, Critical, "connection refused"},
		"a process has failed":   {[]fleet.HostStatus{failed, waiting}, Critical, "no such table"},
	} {
		t.Run(name, func(t *testing.T) {
			problems, err := failingProcesses(t.Context(), &facts{
				config: &config.Config{},
				hosts:  func() (fleet.Overview, error) { return fleet.Overview{Hosts: test.hosts}, nil },
				queues: func() []queue { return nil },
				stores: func() []storeHealth { return nil },
			})
			if err != nil || len(problems) != 1 {
				t.Fatalf("got %+v and error %v, want one problem", problems, err)
			}
			got := problems[0]
			if got.Severity != test.severity || !strings.Contains(got.Message, test.message) {
				t.Errorf("got %s %q, want %s with %q", got.Severity, got.Message, test.severity, test.message)
			}
		})
	}
}
