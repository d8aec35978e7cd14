package features

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestJobsThatWaitedDuringTwoKillsDoNotStopOtherTenants(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newLimitedLab(t, b)
		l.Edit("limit: 2", "limit: 1")
		path := filepath.Join(t.TempDir(), "starts")
		starts := func(prefix string) int {
			text, _ := os.ReadFile(path) // it does not exist before the first start
			return strings.Count("\n"+string(text), "\n"+prefix)
		}
		awaitStart := func(prefix string, before int) {
			e2e.Eventually(t, 3*time.Minute, "a job of "+prefix+" has started", func() bool { return starts(prefix) > before })
		}
		// A host starts a job of the busy tenant once the permit of the killed one has expired.
		startHost := func() *e2e.Program {
			before := starts("busy/")
			host := l.Start(e2e.Worker, []string{"STARTED=" + path}, "run", "--all")
			awaitStart("busy/", before+1)
			return host
		}
		b.Push(t, "play", limitedJobs(30, "busy", 3000))
		startHost().Kill()
		startHost().Kill()
		host := startHost()

		for i := range 3 {
			tenant := fmt.Sprint("other", i)
			before := starts("busy/")
			b.Push(t, "play", limitedJobs(1, tenant, 1))
			awaitStart(tenant+"/", 0)
			overtaken := starts("busy/") - before
			if overtaken > 1 {
				t.Errorf("%d jobs of the busy tenant started before the job of %s", overtaken, tenant)
			}
			awaitStart("busy/", before)
		}
		suspects := slices.Compact(slices.Sorted(slices.Values(host.Logged("job.suspect"))))
		if len(suspects) > 1 {
			t.Errorf("the suspects are %v, but only one job ran at a time", suspects)
		}
	})
}
