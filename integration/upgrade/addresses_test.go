package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// awaitStatus repeats status, whatever its exit code, until it prints a text.
func awaitStatus(c e2e.CLI, text string) {
	c.T.Helper()
	e2e.Eventually(c.T, limit, "status prints "+text, func() bool {
		_, stdout, _ := c.Run(c.Binary, "status")
		return strings.Contains(stdout, text)
	})
}

func TestJobsAtAnAddressThatAnOldReleaseRecordedAreMoved(t *testing.T) {
	t.Parallel()
	onBothStores(t, nil, func(_ *testing.T, old, current e2e.CLI) {
		host := old.Work()
		old.AwaitState("complete", old.Publish())
		host.Stop(limit)
		left := old.Publish()

		migrate(current)
		current.Edit("queue: play", "queue: renamed")
		awaitStatus(current, "consumer move --process=play")
		wantPrinted(current, "moved 1 job", "move", "--process=play")
		current.Work()
		current.AwaitState("complete", left)
	}, addressesRelease, lastRelease)
}

func TestEachSubscriberKeepsItsOldRecordOfAnEvent(t *testing.T) {
	t.Parallel()
	binary := build(t, addressesRelease, workerPackage)
	e2e.On(t, func(t *testing.T, rabbit e2e.Broker) {
		l := e2e.NewBareLab(t, rabbit)
		l.Configure(fmt.Sprintf(`
transports: {rabbit: {url: %q}, store: {url: %q}}
state: {transport: store}
tracking: {transport: store}
defaults: {transport: rabbit, amqp: {exchange: events, routing_key: paid}}
processes: {play: {queue: billing}, mail: {queue: mail}}
`, rabbit.URL(), e2e.NewPrivateRedis(t).URL()))
		old, current := e2e.CLI{Lab: l, Binary: binary}, e2e.CLI{Lab: l, Binary: e2e.Worker}
		host := old.Work()
		e2e.Eventually(t, limit, "both subscribers are ready", func() bool { return len(host.Logged("process.ready")) == 2 })
		id := old.Publish(failing)
		e2e.Eventually(t, limit, "both records are dead", func() bool { return len(old.Tracked("dead")) == 2 })
		host.Stop(limit)

		sameOutput(old, current, "jobs", "ls")
		current.Command("jobs", "retry", id, "--process=mail")
		wantPrinted(current, id, "jobs", "ls", "--process=mail", "--state=inactive")
		wantPrinted(current, id, "jobs", "ls", "--process=play", "--state=dead")
	}, "RabbitMQ")
}
