package status

import (
	"context"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// KindNotifyFailing is the problem of a webhook that does not take its messages.
const KindNotifyFailing = "notify_failing"

var notifyErrors = state.Topic{Kind: "notify", Name: "errors"}

// ReportNotifyError makes the failure of a webhook a problem for a time.
func ReportNotifyError(ctx context.Context, store *state.Store, webhook string, cause error, lifetime time.Duration) error {
	return store.WriteReport(ctx, notifyErrors, webhook, lifetime, describe(cause))
}

func failingWebhooks(ctx context.Context, f *facts) ([]Problem, error) {
	if f.config.NotifyURL == "" {
		return nil, nil
	}
	if f.stateStore().down != nil {
		return nil, errStateDown
	}
	reports, err := readNotifyErrors(ctx, f.deps.Stores)
	if len(reports) == 0 {
		return nil, err
	}
	remedy := "correct notify.url, or restore its server"
	if strings.Contains(reports[0].Value, "notify.body") { // A template can fail for the values of one incident only.
		remedy = "correct notify.body"
	}
	return []Problem{{
		Severity: Warning,
		Message:  "notifications cannot be sent: " + reports[0].Value,
		Remedy:   remedy,
		Page:     page("hosts"),
		Command:  command("config", "show"),
	}}, nil
}

func readNotifyErrors(ctx context.Context, stores *host.Stores) ([]state.Report[string], error) {
	store, _, err := stores.FleetStore()
	if err != nil {
		return nil, err
	}
	return state.ReadReports[string](ctx, store, notifyErrors)
}
