// Package crash tests that killed workers lose no job.
package crash

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
