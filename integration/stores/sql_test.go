package stores

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// TestDatabase runs the tests that can share a server, because starting one takes seconds.
func TestDatabase(t *testing.T) {
	t.Parallel()
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		if server.Kind.Dialect() == database.MySQL { // these change the server, so they run alone
			t.Run("dead letters commit with autocommit off", func(t *testing.T) { testGlobalDefaults(t, server) })
			t.Run("pool reconnects after a switchover", func(t *testing.T) { testSwitchover(t, server) })
		}
		for name, test := range map[string]func(*testing.T, *testsql.Server){
			"concurrent migrations": testConcurrentMigrations,
			"migrate command":       testMigrateCommand,
			"open transaction":      testOpenTransactionIsNotCommitted,
			"late commit":           testLateCommit,
			"invalid rows":          testInvalidRows,
			"key order":             testKeyOrder,
			"failing broker":        testFailingBroker,
			"notification":          testNotification,
			"idle polls":            testIdlePolls,
			"Go API":                testGoAPI,
			"shared registry":       testSharedRegistry,
			"outbox problems":       testOutboxProblems,
			"dead letter filters":   testDeadLetterFilters,
			"replay lock":           testReplayLock,
			"dlq commands":          testDLQCommands,

			"any session settings work":             testSettings,
			"sessions keep their settings":          testSessionIsRestored,
			"transactions reuse a connection":       testConnectionIsReused,
			"manual converts latin1 rows":           testLatin1Conversion,
			"shared pooler":                         testSharedPooler,
			"URLs of other clients work":            testForeignURLs,
			"bad URL parameter stops the host":      testBadParameter,
			"undeletable rows are not published":    testCannotDelete,
			"unrejectable row repeats no job":       testCannotReject,
			"doctor proves each permission":         testDoctorPermissions,
			"doctor reports risky settings":         testDoctorRisks,
			"migrate needs no CREATE when current":  testMigrateWithoutCreate,
			"locks keep their names":                testLockNames,
			"unknown process is left for others":    testUnknownProcess,
			"rows pass failing rows":                testFailingRows,
			"ordered queue waits for a failing row": testOrderedQueueWaits,
			"publish id identifies the row":         testPublishID,
			"delete reads only its own rows":        testDeleteWithoutStatistics,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, server)
			})
		}
	})
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

// newSQLLab returns a lab with the process play and the database main.
func newSQLLab(t *testing.T, b e2e.Broker, db testsql.DB) *e2e.Lab {
	l := e2e.NewPlay(t, b, "1")
	l.Append("databases: {main: {url: \"" + db.URL + "\"}}\noutbox: {database: main}\n")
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
