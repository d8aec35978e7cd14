package frameworks

import (
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestANestJSInstanceLosesItsJobsAfterItsLockDuration(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	app := newModuleApp(t, "nest11", map[string]any{"host": "127.0.0.1", "port": port(testredis.Start(t).Addr)})
	app.nodeTest("dist/frozen.test.js")
}
