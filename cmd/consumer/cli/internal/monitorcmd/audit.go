package monitorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/controlcmd"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/wiring"
)

func auditCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "List recent changes and refused tokens",
		Long: "List recent changes and refused tokens, newest first.\n\n" +
			"They are kept in the state store. Without one, this covers the host at the config's admin address.",
		Example: "  consumer audit\n  consumer audit --kind=refused\n  consumer audit --kind=all --search=order-4711 -o json",
		Args:    app.NoArgs,
	}
	var query audit.Query
	kind := cmd.Flags().String("kind", string(audit.KindChange), "change (by operators), traffic (by applications), refused or all")
	app.AddSearchFlag(cmd, &query.Text, "in the caller, action, target or outcome")
	app.AddLimitFlag(cmd, &query.Limit, 50, "up to 1000")
	return app.Report(p, cmd, printAudit, func(ctx context.Context, service *wiring.Service) ([]audit.Entry, error) {
		if *kind != "all" {
			query.Kind = audit.Kind(*kind)
		}
		page, err := listAudit(ctx, p, service, query)
		if err == nil && page.Error != "" {
			err = &app.ExitError{Code: app.ExitUnreachable, Err: errors.New(page.Error)}
		}
		return page.Items, err
	})
}

// listAudit asks the host at the admin address if the entries are in its memory.
func listAudit(ctx context.Context, p *app.Program, service *wiring.Service, q audit.Query) (audit.Page, error) {
	page, err := service.Audit.List(ctx, q)
	if err != nil || page.Shared || page.Error != "" {
		return page, err
	}
	cfg := service.Config()
	if cfg.Admin == nil {
		return page, &app.ExitError{Code: app.ExitConfig, Err: errors.New("the audit trail is only in the logs: add state: {transport: NAME} with a Redis or PostgreSQL transport to the config")}
	}
	query := url.Values{"q": {q.Text}, "kind": {string(q.Kind)}}
	if q.Limit > 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	ctx, cancel := context.WithTimeout(ctx, controlcmd.ControlMargin)
	defer cancel()
	err = p.AskHost(ctx, cfg, http.MethodGet, "/audit?"+query.Encode(), &page)
	return page, err
}

func printAudit(w io.Writer, entries []audit.Entry) {
	if len(entries) == 0 {
		fmt.Fprintln(w, "no entries")
		return
	}
	t := app.NewTable(w, "time", "caller", "action", "target", "count", "outcome")
	for _, e := range entries {
		target := slicex.Map(slices.Sorted(maps.Keys(e.Target)), func(name string) string { return name + "=" + e.Target[name] })
		outcome := string(e.Outcome)
		if e.Requests > 1 {
			outcome += fmt.Sprintf(" (%d requests)", e.Requests)
		}
		if e.Error != "" {
			outcome += ": " + app.OneLine(e.Error, 80)
		}
		caller := fmt.Sprintf("%s@%s (%s)", cmp.Or(e.Caller.User, e.Caller.Token, "-"), cmp.Or(e.Caller.Address, "several"), e.Caller.Via)
		count := app.AtLeast(e.AtLeast) + strconv.Itoa(e.Count)
		t.AppendRow(table.Row{e.At.UTC().Format(time.RFC3339), caller, e.Action, cmp.Or(app.OneLine(strings.Join(target, " "), 100), "-"), count, outcome})
	}
	t.Render()
}
