//go:build browser

package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/processes/admin"
)

// bufferingWriter claims to flush, but delivers no event.
type bufferingWriter struct{ http.ResponseWriter }

func (bufferingWriter) Flush() {}

func (w bufferingWriter) Write(data []byte) (int, error) {
	if w.Header().Get("Content-Type") == "text/event-stream" {
		return len(data), nil
	}
	return w.ResponseWriter.Write(data)
}

func (b browser) testPollsWhenStreamsCannotFlush(t *testing.T) {
	for name, middleware := range map[string]func(http.ResponseWriter, *http.Request, http.Handler){
		"NoFlush":  withoutFlush,
		"Buffered": func(w http.ResponseWriter, r *http.Request, next http.Handler) { next.ServeHTTP(bufferingWriter{w}, r) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t).behind(middleware)
			p := b.open(s, "")
			p.see("[data-label=Delayed]", "0")
			s.run("j", "mail", script{Steps: 2}, "active")
			p.visit("job?id=j")
			p.see(".muted", "No log lines")
			s.steps <- struct{}{}
			p.see(".log", "step 1")
			p.seeCount(".alert", 0)
		})
	}
}

func (b browser) testLoginThroughMiddleware(t *testing.T) {
	s := startSite(t, redisLab(t, ""), admin.HandlerOptions{ExternalAuth: true})
	p := b.open(s.behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(r.URL.Path, "/api/") && r.Header.Get("Authorization") != "Bearer key" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	}), "processes")
	p.keys("[name=token]", "", "key\r")
	p.see("h2", "play")
}
