// Package delivery tests the path of a job through a host: outcomes, delays and foreign producers,
// killed workers (crash_*), signals and reloads (lifecycle_*), and TLS and logins (access_*).
package delivery

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
