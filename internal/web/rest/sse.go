package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

const (
	maxStreams         = 100
	streamWriteTimeout = 5 * time.Second // a client that reads nothing for this long is dropped
)

// streams tracks the open event streams.
type streams struct {
	limit int // 0 = maxStreams
	mu    sync.Mutex
	open  map[*http.Request]context.CancelFunc
	// servers has the servers that have a shutdown hook. The value is true once the hook has run.
	servers map[*http.Server]bool
}

// add reports false if too many streams are open.
func (s *streams) add(r *http.Request, cancel context.CancelFunc) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*http.Request]context.CancelFunc{}
		s.servers = map[*http.Server]bool{}
	}
	if len(s.open) >= cmp.Or(s.limit, maxStreams) {
		return false
	}
	if server, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok {
		if down, known := s.servers[server]; down {
			cancel()
		} else if !known {
			s.servers[server] = false
			server.RegisterOnShutdown(func() { s.shutDown(server) })
		}
	}
	s.open[r] = cancel
	return true
}

// shutDown ends current and future streams, for which Shutdown would wait forever.
func (s *streams) shutDown(server *http.Server) {
	s.mu.Lock()
	s.servers[server] = true
	s.mu.Unlock()
	s.close()
}

func (s *streams) remove(r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, r)
}

func (s *streams) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, cancel := range s.open {
		cancel()
	}
}

// handleStream registers a Server-Sent Events operation whose events carry a Data. fn may
// return an error only before it writes. huma's sse package is not used because its event
// ids are integers and its event names are tied to Go types.
func handleStream[Data, In any](a *API, op huma.Operation, fn func(context.Context, *In, *eventWriter) error) {
	schema := a.huma.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[Data](), true, "")
	op.Responses = map[string]*huma.Response{"200": {
		Description: "Server-Sent Events. The schema describes the data of one event.",
		Content:     map[string]*huma.MediaType{"text/event-stream": {Schema: schema}},
	}}
	register(a, untimed(op), func(ctx context.Context, in *In) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: func(call huma.Context) {
			r, w := humago.Unwrap(call)
			if !canFlush(w) {
				const cause = "event streams need a response writer with a Flush or Unwrap method"
				a.warnNoFlush.Do(func() {
					a.service.Logger().Warn("admin.streams_unsupported", "error", cause, "writer", fmt.Sprintf("%T", w))
				})
				WriteProblem(w, http.StatusNotImplemented, cause)
				return
			}
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if !a.streams.add(r, cancel) {
				w.Header().Set("Retry-After", "5")
				WriteProblem(w, http.StatusTooManyRequests, fmt.Sprintf("the limit of %d open event streams is reached", maxStreams))
				return
			}
			defer a.streams.remove(r)
			w.Header().Set("Content-Type", "text/event-stream")
			// This keeps nginx from buffering the stream.
			w.Header().Set("X-Accel-Buffering", "no")
			if r.Method == http.MethodHead {
				return
			}
			if err := fn(ctx, in, &eventWriter{ctx, w}); err != nil {
				WriteProblem(w, statusOf(err), err.Error())
			}
		}}, nil
	})
}

// canFlush follows http.ResponseController, which can only find out by sending the status.
func canFlush(w http.ResponseWriter) bool {
	switch w := w.(type) {
	case http.Flusher, interface{ FlushError() error }:
		return true
	case interface{ Unwrap() http.ResponseWriter }:
		return canFlush(w.Unwrap())
	}
	return false
}

// eventWriter writes Server-Sent Events. Its methods report false when the stream is
// closed, or the client is gone or too slow.
type eventWriter struct {
	ctx context.Context
	w   http.ResponseWriter
}

// comment sends the headers, or keeps an idle connection open.
func (e *eventWriter) comment() bool { return e.printf(":\n\n") }

func (e *eventWriter) send(id, name string, data any) bool {
	if id != "" {
		id = "id: " + id + "\n"
	}
	line, err := json.Marshal(supportViewOf(e.ctx).visible(data))
	return err == nil && e.printf("%sevent: %s\ndata: %s\n\n", id, name, rawjson.ForTerminal(line))
}

func (e *eventWriter) printf(format string, args ...any) bool {
	if e.ctx.Err() != nil {
		return false
	}
	control := http.NewResponseController(e.w)
	_ = control.SetWriteDeadline(time.Now().Add(streamWriteTimeout)) // a user's middleware may not support it
	if _, err := fmt.Fprintf(e.w, format, args...); err != nil || control.Flush() != nil {
		return false
	}
	_ = control.SetWriteDeadline(time.Time{}) // HTTP/2 enforces it even while idle
	return true
}
