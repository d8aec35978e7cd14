package fleet

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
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

func TestAHostThatStartsDuringAnOutageRunsNoJobUntilItKnowsOfAPause(t *testing.T) {
	for name, isPaused := range map[string]bool{"paused": true, "not paused": false} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				if isPaused {
					_, err := sim.Part[*Feature](s.operator).Pause(s.ctx, "p")
					testenv.Must(t, err)
				}
				s.push()
				connection := s.State.Connect()
				connection.Hangs.Store(true)
				s.startOn(connection)
				sim.Advance(time.Minute)
				s.equal("ready jobs in the outage", len(s.broker.Held("p").Ready), 1)
				connection.Hangs.Store(false)
				sim.Advance(time.Minute)
				s.equal("the job still waits", len(s.broker.Held("p").Ready) == 1, isPaused)
			})
		})
	}
}
