package host

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/config"
)

// workerRequests implements builtin.Requests for the pool of one handler.
type workerRequests struct {
	host  *Host
	entry config.Handler
}

// Pause concerns only the processes that use the pool.
func (r workerRequests) Pause(paused []string) {
	cfg := r.host.runner.Config()
	for _, process := range cfg.Processes {
		_, found := FindHandler(cfg, process.Name, r.entry.Pattern)
		shares := r.entry.Process == "" && !cfg.HasOwnHandlers(process.Name)
		if found && (shares || r.entry.Process == process.Name) {
			r.host.manager.SetWorkerPause(process.Name, slices.Contains(paused, process.Name))
		}
	}
}

// Reload ignores a worker that is older than the latest request, so that a whole pool causes one reload.
func (r workerRequests) Reload(startedAt time.Time) {
	h := r.host
	latest := h.reloadRequestedAt.Load()
	isAlreadyRequested := latest != nil && latest.After(startedAt)
	if h.opts.Reload == nil || isAlreadyRequested {
		return
	}
	isFirst := h.reloadRequestedAt.CompareAndSwap(latest, new(time.Now()))
	if isFirst {
		h.opts.Reload()
	}
}

func (r workerRequests) Stop() {
	if r.host.opts.Stop != nil {
		r.host.opts.Stop()
	}
}
