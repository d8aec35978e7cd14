package admin

import (
	"net/http"
	"sync"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/web/rest"
)

// outliveWorker keeps the routes of a worker's client working while their server drains. It builds them
// again for each stand-in of the service; see host.Service.Use.
func outliveWorker(service *host.Service, build func(*host.Service) http.Handler) http.Handler {
	own := build(service)
	var mu sync.Mutex
	var standIn *host.Service
	var standInRoutes http.Handler
	routesOf := func(used *host.Service) http.Handler {
		if used == service {
			return own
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
		// A read may be an event stream, for which the worker's shutdown must not wait.
		if r.Method == http.MethodGet && !service.IsRetired() {
			own.ServeHTTP(w, r)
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
