package web

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
)

func TestStreamNamesAWriterThatCannotFlush(t *testing.T) {
	t.Parallel()
	if got := webtest.NewSite(t).Behind(webtest.WithoutFlush).Call("GET /api/v1/events", "", 501); !strings.Contains(got, "Flush") {
		t.Errorf("the reply is %s", got)
	}
}

// goneClient records the statuses of a response whose body cannot be sent.
type goneClient struct {
	http.ResponseWriter
	onWrite  func()
	statuses []int
}

func (g *goneClient) WriteHeader(status int) { g.statuses = append(g.statuses, status) }

func (g *goneClient) Write([]byte) (int, error) {
	g.onWrite()
	return 0, net.ErrClosed
}

// net/http logs each further status as a "superfluous response.WriteHeader call".
func TestAResponseToAClientThatIsGoneHasOneStatus(t *testing.T) {
	t.Parallel()
	site := webtest.NewSite(t)
	for _, isNoticed := range []bool{true, false} {
		site.Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			client := &goneClient{ResponseWriter: w, onWrite: func() {}}
			if isNoticed {
				client.onWrite = cancel
			}
			next.ServeHTTP(client, r.WithContext(ctx))
			if !slices.Equal(client.statuses, []int{http.StatusOK}) {
				t.Errorf("the statuses are %v; the server had noticed: %t", client.statuses, isNoticed)
			}
		}).Send("GET /api/v1/info", "").Body.Close()
	}
}

// The reply of this route is a list of texts, so its shape has no place for an error.
func TestAnErrorForSupportHasOneStatus(t *testing.T) {
	t.Parallel()
	site := webtest.CustomerSite(t, e2e.Open(t, "Redis"), webtest.OrderedQueues, "")
	site.Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		ctx, cancel := context.WithCancel(r.Context())
		cancel()
		client := &goneClient{ResponseWriter: w, onWrite: func() {}}
		next.ServeHTTP(client, r.WithContext(ctx))
		if len(client.statuses) != 1 || client.statuses[0] < http.StatusInternalServerError {
			t.Errorf("the statuses are %v, want that of one error", client.statuses)
		}
	}).As("support").Send("GET /api/v1/job-types", "").Body.Close()
}
