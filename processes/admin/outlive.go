package admin

import (
	"net/http"
	"sync"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/web/rest"
)

// outliveWorker returns the handler that build makes, and keeps it working after the worker has stopped. An application's
// HTTP server may still be draining requests then.
//
// A stopped worker has retired its service. host.Service.Use then supplies a temporary service, the stand-in.
// The routes are built again for each new stand-in.
func outliveWorker(service *host.Service, build func(*host.Service) http.Handler) http.Handler {
	workerRoutes := build(service)
	var mu sync.Mutex
	var standIn *host.Service
	var standInRoutes http.Handler
	routesOf := func(used *host.Service) http.Handler {
		if used == service {
			return workerRoutes
		}
		mu.Lock()
		defer mu.Unlock()
		if used != standIn {
			standIn = used
			standInRoutes = build(used)
		}
		return standInRoutes
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The worker's shutdown waits for the calls of Use. A GET may be an endless event stream, so it bypasses Use.
		if r.Method == http.MethodGet && !service.IsRetired() {
			workerRoutes.ServeHTTP(w, r)
			return
		}
		err := service.Use(func(used *host.Service) error {
			routesOf(used).ServeHTTP(w, r)
			return nil
		})
		if err != nil {
			rest.WriteProblem(w, http.StatusServiceUnavailable, "the worker has stopped")
		}
	})
}
