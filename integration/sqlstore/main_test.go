// Package sqlstore tests the outbox and SQL dead letters on real databases.
package sqlstore

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// TestDatabase runs the tests that can share a server, because starting one takes seconds.
func TestDatabase(t *testing.T) {
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		for name, test := range map[string]func(*testing.T, *testsql.Server){
			"concurrent migrations": testConcurrentMigrations,
			"migrate command":       testMigrateCommand,
			"late commit":           testLateCommit,
			"invalid rows":          testInvalidRows,
			"key order":             testKeyOrder,
			"failing broker":        testFailingBroker,
			"notification":          testNotification,
			"Go API":                testGoAPI,
			"shared registry":       testSharedRegistry,
			"dead letter filters":   testDeadLetterFilters,
			"replay lock":           testReplayLock,
			"dlq commands":          testDLQCommands,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, server)
			})
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newLab returns a lab with the process play and the database main.
func newLab(t *testing.T, b e2e.Broker, db testsql.DB) *e2e.Lab {
	l := e2e.NewPlay(t, b, "1")
	l.Configure(l.ReadConfig() + "databases: {main: {url: \"" + db.URL + "\"}}\noutbox: {database: main}\n")
	return l
}

func command(l *e2e.Lab, args ...string) string {
	l.T.Helper()
	code, stdout, stderr := l.Run(e2e.Stock, args...)
	if code != 0 {
		l.T.Fatalf("%v: exit %d: %s", args, code, stderr)
	}
	return stdout
}
