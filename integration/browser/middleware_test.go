package browser

import (
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/processes/admin"
)

func (b browser) testLoginThroughMiddleware(t *testing.T) {
	s := webtest.StartSite(t, webtest.RedisLab(t, ""), admin.HandlerOptions{ExternalAuth: true})
	p := b.open(s.Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(r.URL.Path, "/api/") && r.Header.Get("Authorization") != "Bearer key" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	}), "processes")
	p.keys("[name=token]", "", "key\r")
	p.see("h2", "play")
}
