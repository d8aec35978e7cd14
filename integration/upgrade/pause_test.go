package upgrade

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestOldPausesHoldUntilOneResume(t *testing.T) {
	t.Parallel()
	// Since typesRelease, a process has only one kind of pause.
	for _, pause := range []struct {
		name            string
		releases, flags []string
	}{
		{name: "queue", releases: andRecent(manifestRelease), flags: []string{"--all-hosts=false"}},
		{name: "override", releases: []string{manifestRelease}, flags: []string{"--all-hosts"}},
		{name: "both", releases: []string{manifestRelease}, flags: []string{"--all-hosts=false", "--all-hosts"}},
	} {
		t.Run(pause.name, func(t *testing.T) {
			if len(pause.flags) == 1 {
				testenv.Full(t) // The default tier reads each kind in the fixture with both.
			}
			t.Parallel()
			onStores(t, pause.releases, func(t *testing.T, u *upgrade) {
				var id string
				u.restore("pause-"+pause.name, notes{"id": &id}, func(old e2e.CLI) {
					id = old.Publish()
					for _, flag := range pause.flags {
						old.Command("pause", "--process=play", flag)
					}
				})
				migrate(u.CLI)
				u.Work()
				awaitPrinted(u.CLI, "paused on all hosts (1 of 1 complied)", "hosts")
				e2e.SameIDs(t, "runs during the pause", u.RunIDs(), nil)
				u.Command("resume", "--process=play")
				u.AwaitSuccess(limit, id)
			})
		})
	}
}
