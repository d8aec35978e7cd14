// Package upgrade tests the current build on the data that each release has stored, and upgrades a fleet from the last one.
//
// The data is in testdata/RELEASE/SCENARIO.TRANSPORT.txt. A test passes the steps that store it to upgrade.restore, which
// runs them only to record a missing file:
//
//	CONSUMER_TEST_FULL=1 go test ./integration/upgrade -record
//
// That builds the release from the Git history, and needs pg_dump and unshare. Never edit a fixture: it is the evidence
// of what users have stored. If a test needs other data, give its scenario a new name, or delete its files and record them again.
package upgrade

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const limit = 20 * time.Second
