package upgrade

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

var (
	allBrokers   = []string{"Redis", "PostgreSQL", "RabbitMQ", "Kafka"}
	storeBrokers = []string{"Redis", "PostgreSQL"}
)

// matrix selects the fixtures of a test.
type matrix struct {
	// releases has the oldest first. On PostgreSQL, those before postgresRelease are left out.
	releases []string
	brokers  []string
	// quick has the releases that the default tier adds to the oldest one, by broker.
	quick map[string][]string
}

type upgradeTest func(t *testing.T, u *upgrade)

// run starts a parallel subtest for each release and broker, with e2e.PlayConfig and an empty server.
func (m matrix) run(t *testing.T, test upgradeTest) {
	testenv.NotShort(t)
	for _, broker := range m.brokers {
		selected := slices.Clone(m.releases)
		if broker == "PostgreSQL" {
			selected = slices.DeleteFunc(selected, func(release string) bool { return !slices.Contains(since(postgresRelease), release) })
		}
		for i, release := range selected {
			t.Run(release+"/"+broker, func(t *testing.T) {
				if i > 0 && !slices.Contains(m.quick[broker], release) {
					testenv.Full(t)
				}
				t.Parallel()
				test(t, newUpgrade(e2e.NewPlay(t, openEmpty(t, broker), "1"), release))
			})
		}
	}
}

// runWithStores is run with both stores on the broker.
func (m matrix) runWithStores(t *testing.T, test upgradeTest) {
	m.run(t, func(t *testing.T, u *upgrade) {
		addStores(u.Lab)
		test(t, u)
	})
}

// onStores runs a test on the Redis and PostgreSQL stores of some releases.
func onStores(t *testing.T, releases []string, test upgradeTest) {
	matrix{releases: releases, brokers: storeBrokers}.runWithStores(t, test)
}

// onPostgres is onStores without Redis.
func onPostgres(t *testing.T, releases []string, test upgradeTest) {
	matrix{releases: releases, brokers: []string{"PostgreSQL"}}.runWithStores(t, test)
}

// onRedis is onStores without PostgreSQL.
func onRedis(t *testing.T, releases []string, test upgradeTest) {
	matrix{releases: releases, brokers: []string{"Redis"}}.runWithStores(t, test)
}

func openEmpty(t *testing.T, broker string) e2e.Broker {
	if broker == "PostgreSQL" {
		return e2e.NewEmptyPostgres(t)
	}
	return e2e.Open(t, broker)
}

// addStores puts both stores on the lab's broker, and adds the handler report, which leaves progress, a log and a result.
func addStores(l *e2e.Lab) {
	l.Edit("handler_timeout: 2s", "handler_timeout: 5m", "lease: 2s", "lease: 1m")
	l.Append(fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n", l.Broker.Transport()))
	l.Append(`handlers:
  report:
    exec:
      command: [printf, '%s\n', '{"progress":{"done":1,"total":4}}', '{"log":"größer"}', '{"status":"SUCCESS","result":{"rows":3}}']
`)
}
