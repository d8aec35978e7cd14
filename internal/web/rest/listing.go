package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

const (
	listTimeout     = time.Minute // includes the download
	listBufferBytes = 256 << 10
)

// listWriter streams a JSON array or a page, so that memory does not grow with the reply.
type listWriter struct {
	nextCursor string // set by the handler of a page
	unchecked  int    // set by the handler of a page of jobs

	w       http.ResponseWriter
	view    *supportView
	buffer  bytes.Buffer
	items   int
	started bool // the status has been sent
}

// handleList registers an operation whose reply has the schema of Reply, a slice or a page.
func handleList[Reply, In any](a *API, op huma.Operation, s slots, fn func(context.Context, *In, *listWriter) error) {
	reply := reflect.TypeFor[Reply]()
	schema := a.huma.OpenAPI().Components.Schemas.Schema(reply, true, "")
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{"application/json": {Schema: schema}}}}
	handleRaw(a, s.limit(untimed(op)), func(w http.ResponseWriter, r *http.Request, in *In) {
		writeList(w, r, reply.Kind() == reflect.Struct, func(ctx context.Context, out *listWriter) error { return fn(ctx, in, out) })
	})
}

// writeList sends the items that fill adds. An error after the status has been sent aborts
// the connection, so that the client cannot take a part for the whole.
func writeList(w http.ResponseWriter, r *http.Request, paged bool, fill func(context.Context, *listWriter) error) {
	ctx, cancel := context.WithTimeout(r.Context(), listTimeout)
	defer cancel()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(listTimeout + streamWriteTimeout)) // a user's middleware may not support it
	out := &listWriter{w: w, view: supportViewOf(ctx)}
	if paged {
		out.buffer.WriteString(`{"items":`)
	}
	out.buffer.WriteByte('[')
	err := fill(ctx, out)
	switch {
	case err == nil:
		out.finish(paged)
	case !out.started:
		WriteProblem(w, statusOf(err), err.Error())
	case r.Context().Err() == nil:
		panic(http.ErrAbortHandler)
	}
}

func (l *listWriter) add(item any) error {
	l.items++
	if l.items > 1 {
		l.buffer.WriteByte(',')
	}
	if err := l.encode(l.view.visible(item)); err != nil || l.buffer.Len() < listBufferBytes {
		return err
	}
	return l.flush()
}

func (l *listWriter) encode(value any) error {
	encoder := json.NewEncoder(rawjson.TerminalWriter(&l.buffer))
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	if err == nil {
		l.buffer.Truncate(l.buffer.Len() - len("\n"))
	}
	return err
}

func (l *listWriter) finish(paged bool) {
	l.buffer.WriteByte(']')
	if paged {
		if l.nextCursor != "" {
			l.buffer.WriteString(`,"next_cursor":`)
			_ = l.encode(l.nextCursor) // a string always encodes
		}
		if l.unchecked > 0 {
			l.buffer.WriteString(`,"unchecked":` + strconv.Itoa(l.unchecked))
		}
		l.buffer.WriteByte('}')
	}
	l.buffer.WriteByte('\n')
	_ = l.flush() // a client that went away needs no answer
}

func (l *listWriter) flush() error {
	if !l.started {
		l.w.Header().Set("Content-Type", "application/json")
		l.started = true
	}
	_, err := l.buffer.WriteTo(l.w)
	return err
}
