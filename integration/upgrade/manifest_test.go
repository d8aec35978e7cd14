package upgrade

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestAStoppedServiceIsOperatedByItsOldManifest(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(manifestRelease), func(t *testing.T, u *upgrade) {
		// The lab's other ways to run a program pass its config file.
		start := func(binary e2e.Binary, args string) *e2e.Program {
			path, err := binary()
			testenv.Must(t, err)
			return u.StartShell([]string{"PROGRAM=" + path, "URL=" + u.Broker.URL()}, `exec "$PROGRAM" `+args)
		}
		run := func(c e2e.CLI, command string) string {
			program := start(c.Binary, command+` --url="$URL"`)
			program.Wait(limit)
			return program.Stdout.String() + program.Stderr.String()
		}
		u.restore("manifest", nil, func(old e2e.CLI) {
			service := start(build(t, u.release, "testdata/service.go"), `"$URL"`)
			e2e.Eventually(t, limit, "the job is dead", func() bool { return strings.Contains(run(old, "jobs ls --state=dead"), "order-7") })
			service.Stop(limit)
		})
		migrate(u.CLI)
		for _, step := range []struct{ command, want string }{
			{"stats", "archive"},
			{"dlq ls --process=orders", "the gateway refuses"},
			{"dlq replay --process=orders", "1 job replayed"},
			{"jobs ls --state=ready", "order-7"},
			{"stats -o json --process=orders", `"keys"`},
		} {
			printed := run(u.CLI, step.command)
			if !strings.Contains(printed, step.want) {
				t.Errorf("%s: want %q in:\n%s", step.command, step.want, printed)
			}
		}
	})
}
