package upgrade

import (
	"fmt"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestJobsAtAnAddressThatAnOldReleaseRecordedAreMoved(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(addressesRelease), func(_ *testing.T, u *upgrade) {
		var left string
		u.restore("address", notes{"left": &left}, func(old e2e.CLI) {
			host := old.Work()
			old.AwaitState("complete", old.Publish())
			host.Stop(limit)
			left = old.Publish()
		})
		migrate(u.CLI)
		u.Edit("queue: play", "queue: renamed")
		awaitStatus(u.CLI, "consumer move --process=play")
		wantPrinted(u.CLI, "moved 1 job", "move", "--process=play")
		u.Work()
		u.AwaitState("complete", left)
	})
}

func TestEachSubscriberKeepsItsOldRecordOfAnEvent(t *testing.T) {
	t.Parallel()
	matrix{releases: andRecent(addressesRelease), brokers: []string{"RabbitMQ"}}.run(t, func(t *testing.T, u *upgrade) {
		store := e2e.Open(t, "Redis")
		u.otherServers = []e2e.Broker{store}
		u.Configure(fmt.Sprintf(`
transports: {rabbit: {url: %q}, store: {url: %q}}
state: {transport: store}
tracking: {transport: store}
defaults: {transport: rabbit, amqp: {exchange: events, routing_key: paid}}
processes: {play: {queue: billing}, mail: {queue: mail}}
`, u.Broker.URL(), store.URL()))
		var id string
		var before outputs
		u.restore("subscribers", notes{"id": &id, "before": &before}, func(old e2e.CLI) {
			host := old.Work()
			e2e.Eventually(t, limit, "both subscribers are ready", func() bool { return len(host.Logged("process.ready")) == 2 })
			id = old.Publish(failing)
			e2e.Eventually(t, limit, "both records are dead", func() bool { return len(old.Tracked("dead")) == 2 })
			host.Stop(limit)
			before = remember(old, []string{"jobs", "ls"})
		})
		before.expectOf(u.CLI)
		u.Command("jobs", "retry", id, "--process=mail")
		wantPrinted(u.CLI, id, "jobs", "ls", "--process=mail", "--state=inactive")
		wantPrinted(u.CLI, id, "jobs", "ls", "--process=play", "--state=dead")
	})
}
