package frameworks

import (
	"regexp"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestLaravelJobsShowTheirTriesAsTheirAttemptLimit(t *testing.T) {
	eachNewestLaravel(t, func(t *testing.T, shop *project) {
		// Two queues make the processes share their pool by precedence.
		shop.startHost("--queue=high,default --tries=2")
		for _, c := range []struct{ script, properties, state, want string }{
			{"throw", `"tries":3`, "dead", "3/3"},
			{"throw", "", "dead", "2/2"},
			{"succeed", `"tries":7`, "completed", "1/7"},
			// Laravel needs a further run to fail a job whose last try has crashed.
			{"exit", `"tries":3`, "dead", "4/4"},
			{"succeed", `"tries":0`, "completed", "1/1000"},
			{"throw,succeed", `"tries":1,"retryUntil":4000000000`, "completed", "2/1000"},
		} {
			shop.dispatch(c.script, c.script, c.properties)
			cell := regexp.MustCompile(`\s` + c.want + `\s`)
			e2e.Eventually(t, Patience, "a "+c.state+" job has the attempt "+c.want, func() bool {
				return cell.MatchString(shop.run("php artisan consumer jobs ls --state=" + c.state))
			})
		}
		shop.expect("exit", "1 exit", "2 exit", "3 exit", "failed: over the limit")
	})
}
