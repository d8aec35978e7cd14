package rest

import (
	"context"
	"net/http"
	"slices"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/shared/access"
)

type info struct {
	ReadOnly     bool `json:"read_only"`
	Tracking     bool `json:"tracking" doc:"Whether job tracking is configured."`
	TrackingDown bool `json:"tracking_down" doc:"Whether this server's latest update of the tracking store failed."`

	TrackingOutage string `json:"tracking_outage,omitempty" enum:"all,some,none" doc:"While tracking_down is set: the processes whose jobs stop with that store."`

	Fleet       string `json:"fleet" enum:"all_hosts,host,off" doc:"What the fleet routes cover: all hosts that share the state store, only this host, or nothing."`
	FleetReason string `json:"fleet_reason,omitempty" doc:"Why fleet is off."`
	FleetDown   bool   `json:"fleet_down" doc:"Whether this server's latest call for fleet data failed."`

	Notifies bool `json:"notifies" doc:"Whether incidents are posted to a webhook."`

	Access rights `json:"access" doc:"What the token of this request may do."`
}

type rights struct {
	Token     string         `json:"token,omitempty" doc:"Its name. Absent if the server requires none."`
	Scopes    []access.Scope `json:"scopes" nullable:"false" enum:"publish,read,operate,signal,support"`
	Processes []string       `json:"processes,omitempty" doc:"Absent if it is for all processes."`
	Types     []string       `json:"types,omitempty" doc:"Job types or patterns. Absent if it is for all types."`
	Show      []string       `json:"show,omitempty" doc:"The fields of payloads and meta that the scope support may see."`
}

type handler struct {
	describe.HandlerInfo
	Processes []string `json:"processes"`
}

type transport struct {
	Name string `json:"name"`
	URL  string `json:"url" doc:"With secrets masked."`
}

func addConfig(a *API) {
	handle(a, operation("GET /info", "get-info", "Get the server's mode and features"), a.info)
	handle(a, operation("GET /handlers", "list-handlers", "List handlers and the processes that use them"), a.handlers)
	handle(a, operation("GET /transports", "list-transports", "List transports"), a.transports)
}

func (a *API) info(ctx context.Context, _ *none) (info, error) {
	jobs, err := manage.JobsOf(a.service.ForManage())
	body := info{ReadOnly: a.opts.ReadOnly(), Tracking: err == nil, TrackingDown: err == nil && !jobs.Healthy()}
	if body.TrackingDown {
		body.TrackingOutage = status.StoppedWithTracking(a.service.Config())
	}
	body.Notifies = a.service.Config().NotifyURL != ""
	grant := grantOf(ctx)
	body.Access = rights{Token: grant.Name, Scopes: grant.Scopes, Processes: grant.Processes, Types: grant.Types, Show: grant.Show}
	if supportViewOf(ctx) != nil {
		body.Access.Scopes = []access.Scope{access.Support}
	}
	if store, shared, err := a.service.Stores.FleetStore(); err != nil {
		body.Fleet = "off"
		body.FleetReason = host.Masked(err)
	} else {
		body.Fleet = fleet.ScopeOf(shared)
		_, body.FleetDown = store.Outage()
	}
	return body, nil
}

func (a *API) handlers(context.Context, *none) ([]handler, error) {
	described, err := describe.Describe(a.service.Roles)
	all := []handler{}
	for _, process := range described {
		for _, used := range process.Handlers {
			i := slices.IndexFunc(all, func(h handler) bool { return h.HandlerInfo == used })
			if i < 0 {
				i, all = len(all), append(all, handler{HandlerInfo: used})
			}
			all[i].Processes = append(all[i].Processes, process.Process)
		}
	}
	return all, err
}

func (a *API) transports(context.Context, *none) ([]transport, error) {
	all := []transport{}
	for _, endpoint := range a.service.Config().Transports {
		all = append(all, transport{endpoint.Name, mask.URL(endpoint.URL)})
	}
	return all, nil
}

// configured finds a process in the config. A Go client may accept any name, but a
// request must not reach queues that the program did not declare.
func configured(settings *host.Settings, name string) (*config.Process, error) {
	cfg := settings.Config()
	if process := cfg.Process(name); process != nil {
		return process, nil
	}
	return nil, problem(http.StatusNotFound, "no process is named %q: %s", name, host.KnownProcesses(cfg))
}
