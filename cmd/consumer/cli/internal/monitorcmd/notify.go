package monitorcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/wiring"
)

const timeLayout = "2006-01-02 15:04 MST"

func notifyCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "notify",
		Short:   "Test the webhook, or silence an incident",
		Example: "  consumer notify test\n  consumer notify silence paused:orders --for=2h",
	}
	return app.Group(cmd, notifyTestCommand(p), notifySilenceCommand(p))
}

func notifyTestCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "test",
		Short:   "Post a test incident and its end to the webhook",
		Example: "  consumer notify test",
		Args:    app.NoArgs,
	}
	printSuccess := func(w io.Writer, _ map[string]bool) {
		fmt.Fprintln(w, "The webhook has accepted a test incident and its end.")
	}
	return app.Report(p, cmd, printSuccess, func(ctx context.Context, service *wiring.Service) (map[string]bool, error) {
		return map[string]bool{"posted": true}, app.StoreError(webhook.PostTrial(ctx, service.Settings))
	})
}

func notifySilenceCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "silence ID",
		Short: "Stop the posts about an incident for a time",
		Long: "Stop the posts about an incident for a time. Its id is in the post, and in the output of status.\n\n" +
			"The silence of an open incident ends early if the incident gets worse. The incident's end is still posted, and status keeps its exit code.\n\n" +
			"Before planned work, give the kind of problem that you expect, such as broker_down or paused:orders.\n" +
			"If no problem has that id yet, the silence never ends early.",
		Example: "  consumer notify silence paused:orders --for=2h\n  consumer notify silence broker_down --for=30m\n  consumer notify silence paused:orders --for=0s",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return app.UsageErrorf("give the id of one incident, as status lists it")
			}
			return nil
		},
	}
	var length time.Duration
	app.DurationVar(cmd.Flags(), &length, "for", time.Hour, "how long the silence lasts, up to 30 days; 0s lifts it")
	return app.Report(p, cmd, printSilence, func(ctx context.Context, service *wiring.Service) (status.Incident, error) {
		incident, err := silence(ctx, p, service, cmd.Flags().Arg(0), length)
		return incident, app.StoreError(err)
	})
}

// silence asks the host at the admin address if the incidents are in its memory.
func silence(ctx context.Context, p *app.Program, service *wiring.Service, id string, length time.Duration) (incident status.Incident, _ error) {
	cfg := service.Config()
	if _, _, err := service.Stores.FleetStore(); err == nil || cfg.Admin == nil {
		return webhook.Silence(ctx, service.ForWebhook(), id, length)
	}
	request, err := json.Marshal(map[string]any{"id": id, "for_ms": length.Milliseconds()})
	if err != nil {
		return incident, err
	}
	ctx, cancel := context.WithTimeout(ctx, hostStatusTimeout)
	defer cancel()
	err = p.SendToHost(ctx, cfg, http.MethodPost, "/status/silence", request, &incident)
	return incident, err
}

func printSilence(w io.Writer, incident status.Incident) {
	id := app.OneLine(incident.ID, math.MaxInt)
	if incident.SilencedUntil.IsZero() {
		fmt.Fprintf(w, "%s is not silenced.\n", id)
		return
	}
	until := incident.SilencedUntil.Local().Format(timeLayout)
	if len(incident.Problems) == 0 {
		fmt.Fprintf(w, "%s, with every id that starts with it, is silenced until %s.\n", id, until)
		return
	}
	fmt.Fprintf(w, "%s is silenced until %s, unless it gets worse.\n", id, until)
}
