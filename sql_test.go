package consumer

import (
	"database/sql"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/wiring"
)

func TestOutboxPollIntervalAppliesInAnyOptionOrder(t *testing.T) {
	outbox, interval := WithOutbox(&database.DB{Pool: new(sql.DB), Dialect: database.Postgres}), WithOutboxPollInterval(time.Minute)
	for _, options := range [][]Option{{outbox, interval}, {interval, outbox}} {
		service, err := wiring.ServiceOf(NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "q", options...).Client())
		if err != nil {
			t.Fatal(err)
		}
		if got := service.Config().Outbox.PollInterval; got != time.Minute {
			t.Errorf("the interval is %s, want 1m", got)
		}
		service.Close()
	}
}
