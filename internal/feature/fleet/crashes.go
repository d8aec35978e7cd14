package fleet

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// CrashWindow is how long a crash counts after the host has been restarted.
const CrashWindow = 15 * time.Minute

var crashTopic = state.Topic{Kind: "crashes", Name: "hosts"}

// Crash is the end of a host that did not shut down, and that another one has replaced.
type Crash struct {
	Name      string   `json:"name"`
	Processes []string `json:"processes"`
}

// recordCrash is safe to repeat, because the id of the crashed host names the report.
func (f *Feature) recordCrash(ctx context.Context, crashed HostStatus) error {
	store, _, err := f.Stores.FleetStore()
	if err != nil {
		return err
	}
	crash := Crash{Name: crashed.Name}
	for _, p := range crashed.Processes {
		crash.Processes = append(crash.Processes, p.Process)
	}
	return store.WriteReport(ctx, crashTopic, crashed.ID, CrashWindow, crash)
}

// ReadCrashes returns those within CrashWindow, in any order.
func (f *Feature) ReadCrashes(ctx context.Context) ([]state.Report[Crash], error) {
	store, _, err := f.Stores.FleetStore()
	if err != nil {
		return nil, err
	}
	return state.ReadReports[Crash](ctx, store, crashTopic)
}
