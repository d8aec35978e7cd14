package upgrade

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestOldPausesHoldUntilOneResume(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"queue": {"--all-hosts=false"}, "override": {"--all-hosts"}, "both": {"--all-hosts=false", "--all-hosts"},
	} {
		t.Run(name, func(t *testing.T) {
			onBothStores(t, nil, func(t *testing.T, old, current e2e.CLI) {
				id := old.Publish()
				for _, flag := range flags {
					old.Command("pause", "--process=play", flag)
				}
				migrate(current)
				current.Work()
				awaitPrinted(current, "paused on all hosts (1 of 1 complied)", "hosts")
				e2e.SameIDs(t, "runs during the pause", current.RunIDs(), nil)
				current.Command("resume", "--process=play")
				current.AwaitSuccess(limit, id)
			}, lastRelease)
		})
	}
}
