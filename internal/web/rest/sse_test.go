package rest

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/shared/access"
)

func streamAPI(fn func(context.Context, *eventWriter)) (api *API, get func(http.ResponseWriter)) {
	api = New(Options{})
	handleStream[string](api, operation("GET /stream", "stream", ""), func(ctx context.Context, _ *none, out *eventWriter) error {
		fn(ctx, out)
		return nil
	})
	return api, func(w http.ResponseWriter) {
		api.ServeHTTP(w, httptest.NewRequestWithContext(WithGrant(context.Background(), access.Full("")), "GET", basePath+"/stream", nil))
	}
}

func TestStreamsAreLimitedAndFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, get := streamAPI(func(ctx context.Context, _ *eventWriter) { <-ctx.Done() })
		for range 2 {
			statuses := make(chan int, maxStreams+1)
			for range cap(statuses) {
				go func() {
					w := httptest.NewRecorder()
					get(w)
					statuses <- w.Code
				}()
			}
			synctest.Wait()
			if n := len(statuses); n != 1 || <-statuses != http.StatusTooManyRequests {
				t.Errorf("%d requests ended, want one with status 429", n)
			}
			api.streams.close()
			synctest.Wait()
		}
	})
}

// pipeResponse writes the body to a connection that has no buffer.
type pipeResponse struct {
	*httptest.ResponseRecorder
	net.Conn
}

func (p pipeResponse) Write(data []byte) (int, error) { return p.Conn.Write(data) }

func TestClientThatStopsReadingIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const event = "id: 1\nevent: log\ndata: \"a\\n\\nb\"\n\n"
		server, client := net.Pipe()
		sent := 0
		_, get := streamAPI(func(_ context.Context, out *eventWriter) {
			for out.send("1", "log", "a\n\nb") {
				sent++
			}
		})
		go func() {
			if got, err := io.ReadAll(io.LimitReader(client, int64(len(event)))); string(got) != event {
				t.Errorf("read %q, %v", got, err)
			}
		}()
		start := time.Now()
		get(pipeResponse{httptest.NewRecorder(), server})
		if waited := time.Since(start); sent != 1 || waited != streamWriteTimeout {
			t.Errorf("dropped after %d events and %s", sent, waited)
		}
	})
}
