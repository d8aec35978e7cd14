// Package testenv decides which tests run. Its subpackages start real servers for them.
//
// There are three tiers: "go test -short" uses no server, the default tier uses one server
// of each kind, and CONSUMER_TEST_FULL=1 adds the slow tests.
package testenv

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// IsFull reports whether the full tier is selected. It may be called before flags are parsed.
func IsFull() bool { return os.Getenv("CONSUMER_TEST_FULL") == "1" }

// Full skips the test unless the full tier is selected.
func Full(t testing.TB) {
	t.Helper()
	if !IsFull() || testing.Short() {
		t.Skip("full tier only: run make test-full or set CONSUMER_TEST_FULL=1")
	}
}

// NotShort skips the test under -short. Helpers that start a server or build a program call it, and so does
// a simulation that would take many seconds under the race detector.
func NotShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped by -short")
	}
}

// Selected reports whether CONSUMER_TEST_TRANSPORTS, a comma-separated list of redis, amqp,
// kafka and postgres, includes the transport. An empty list includes all.
func Selected(transport string) bool {
	list := os.Getenv("CONSUMER_TEST_TRANSPORTS")
	return list == "" || slices.Contains(strings.Split(list, ","), transport)
}

// Transport skips a test that needs the transport's broker under -short, or if the
// transport is not selected.
func Transport(t testing.TB, transport string) {
	t.Helper()
	NotShort(t)
	if !Selected(transport) {
		t.Skipf("%s is not in CONSUMER_TEST_TRANSPORTS", transport)
	}
}
