package admin

import (
	"net/http"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/web/rest"
	"github.com/goconsumer/consumer/processes"
)

// addHealth adds the routes for probes and scrapers. They need no token, unless some token is for
// some processes only: its owner could otherwise read about the others by leaving it out.
func addHealth(mux *http.ServeMux, gate *gate, api *rest.API, metrics http.Handler) {
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, r *http.Request) {
		serveLive(w, api.Hosted.Status(), gate.visibleTo(api, r))
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { serveReady(w, api, gate.visibleTo(api, r)) })
	if metrics == nil {
		return
	}
	protected := gate.requireToken(api, api.ForAllProcesses("GET /metrics", metrics))
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		if gate.keys.Load().separatesProcesses() {
			protected.ServeHTTP(w, r)
			return
		}
		metrics.ServeHTTP(w, r)
	})
}

// visibleTo tells which processes the answer to a probe may name.
func (g *gate) visibleTo(api *rest.API, r *http.Request) func(process string) bool {
	if !g.keys.Load().separatesProcesses() {
		return func(string) bool { return true }
	}
	k := g.identify(api, r)
	return func(process string) bool { return k != nil && k.grant.Has(access.Read) && k.grant.Covers(process) }
}

// serveReady returns 200 only if every hosted process is subscribed and fetching, or paused.
func serveReady(w http.ResponseWriter, api *rest.API, visible func(process string) bool) {
	all := api.Hosted.Processes()
	// A host without processes does no work, so it is not ready.
	ready := len(all) > 0 || !api.Hosted.Hosting()
	for _, process := range all {
		ready = ready && process.Ready
	}
	all = slices.DeleteFunc(all, func(p rest.Process) bool { return !visible(p.Process) })
	code := http.StatusOK
	if !ready {
		code = http.StatusServiceUnavailable
	}
	rest.WriteJSON(w, code, struct {
		Ready     bool           `json:"ready"`
		Processes []rest.Process `json:"processes"`
	}{ready, all})
}

// serveLive fails only if a restart is the sole remedy, because the goroutines of stuck handlers
// and of a blocked engine cannot be killed.
func serveLive(w http.ResponseWriter, status []processes.ProcessStatus, visible func(process string) bool) {
	for _, s := range status {
		if s.NeedsRestart {
			detail := "a process has stuck handlers or is blocked"
			if visible(s.Name) {
				detail = "process " + s.Name + ": " + s.Reason
			}
			rest.WriteProblem(w, http.StatusServiceUnavailable, detail)
			return
		}
	}
	rest.WriteJSON(w, http.StatusOK, struct {
		Live bool `json:"live"`
	}{true})
}
