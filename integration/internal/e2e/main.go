// Package e2e runs the built programs against real brokers and checks them from outside.
// Handlers record their runs in a ledger, and queues are read with the brokers' own clients,
// so no check depends on the code under test. See integration/README.md for an example.
package e2e

import (
	"os"
	"runtime"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Acceptance reports whether tests run at full size and with exact time limits.
var Acceptance = os.Getenv("CONSUMER_ACCEPTANCE") == "full"

// Sized chooses between the normal and the acceptance size.
func Sized(everyday, acceptance int) int {
	if Acceptance {
		return acceptance
	}
	return everyday
}

// Main runs a package's tests and stops the servers that they share. Call it from TestMain.
func Main(m *testing.M) {
	testserver.WaitInParallel(5 * runtime.GOMAXPROCS(0)) // testserver.Admit decides how many of them run
	code := kafkas.Around(rabbits.Around(testenv.OwnState{Runner: m})).Run()
	postgresServers.Close()
	os.Exit(code)
}
