package web

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

type object = map[string]any

func encode(value any) string {
	text, _ := json.Marshal(value) // tests pass only plain data
	return string(text)
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	return value
}

// includes compares decoded JSON, ignoring object members that want does not have.
func includes(got, want any) bool {
	switch want := want.(type) {
	case object:
		members, ok := got.(object)
		for name, value := range want {
			ok = ok && includes(members[name], value)
		}
		return ok
	case []any:
		items, ok := got.([]any)
		return ok && slices.EqualFunc(items, want, includes)
	}
	return got == want
}

// client calls the API. A route is a method and a path, such as "GET /kue/stats".
type client struct {
	t           *testing.T
	base, token string
}

// send returns the response with its body unread. Headers are name, value pairs.
func (c client) send(route, body string, headers ...string) *http.Response {
	c.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(c.t.Context(), method, c.base+path, strings.NewReader(body))
	must(c.t, err)
	request.Header.Set("Content-Type", "application/json")
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	response, err := (&http.Client{Timeout: 2 * patience}).Do(request)
	must(c.t, err)
	return response
}

func (c client) read(response *http.Response) string {
	c.t.Helper()
	body, err := io.ReadAll(response.Body)
	must(c.t, cmp.Or(err, response.Body.Close()))
	return string(body)
}

// call checks the status, and that an error is problem+json. It returns the body.
func (c client) call(route, body string, status int, headers ...string) string {
	c.t.Helper()
	response := c.send(route, body, headers...)
	text, kind := c.read(response), response.Header.Get("Content-Type")
	if response.StatusCode != status || (status >= 400 && kind != "application/problem+json") {
		c.t.Errorf("%s %.100s: got %d %s %.300s, want %d", route, body, response.StatusCode, kind, text, status)
	}
	return text
}

// expect checks that a request succeeds and its response includes the JSON in want.
func (c client) expect(route, body, want string) {
	c.t.Helper()
	if got := c.call(route, body, http.StatusOK); !includes(decode[any](c.t, got), decode[any](c.t, want)) {
		c.t.Errorf("%s %s: got %s, want %s", route, body, got, want)
	}
}

// await polls until the response includes the JSON in want.
func (c client) await(path, want string) {
	c.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(25 * time.Millisecond) {
		got := c.read(c.send("GET "+path, ""))
		if includes(decode[any](c.t, got), decode[any](c.t, want)) {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("GET %s: got %s, want %s", path, got, want)
		}
	}
}

// events opens a stream. The returned function reads the fields of the next event.
func (c client) events(path string, headers ...string) func() map[string]string {
	response := c.send("GET "+path, "", headers...)
	lines := bufio.NewScanner(response.Body)
	return func() map[string]string {
		c.t.Helper()
		event := map[string]string{}
		for lines.Scan() {
			if name, value, ok := strings.Cut(lines.Text(), ": "); ok {
				event[name] = value
			} else if len(event) > 0 {
				return event
			}
		}
		c.t.Fatalf("stream %s ended: status %d, error %v", path, response.StatusCode, lines.Err())
		return nil
	}
}
