package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// behind returns the site as it is reached through a program's middleware.
func (s *site) behind(middleware func(http.ResponseWriter, *http.Request, http.Handler)) *site {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { middleware(w, r, s.server.Config.Handler) }))
	s.t.Cleanup(func() { server.Config.Close() })
	return s.at(server.URL + prefix)
}

// at returns the site as it is reached at another URL.
func (s *site) at(base string) *site {
	other := *s
	other.base = base
	return &other
}

func withoutFlush(w http.ResponseWriter, r *http.Request, next http.Handler) {
	next.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
}

func TestStreamNamesAWriterThatCannotFlush(t *testing.T) {
	t.Parallel()
	if got := newSite(t).behind(withoutFlush).call("GET /api/v1/events", "", 501); !strings.Contains(got, "Flush") {
		t.Errorf("the reply is %s", got)
	}
}
