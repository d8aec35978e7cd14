package fleet

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestHeartbeatsGoOnWhileOnlyRenewalsGetAConnection(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		_, connection := s.start()
		connection.Intercept(func(ctx context.Context, _ []state.Call, apply func() error) error {
			if pgsql.IsUrgent(ctx) {
				return apply()
			}
			<-ctx.Done()
			return ctx.Err()
		})
		sim.Advance(75 * time.Second)
		if hosts := s.describe().Hosts; len(hosts) != 1 || hosts[0].Health == HealthLost {
			t.Errorf("the host is lost: %+v", hosts)
		}
	})
}
