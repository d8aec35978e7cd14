package webtest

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

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/testenv"
)

// Object is a JSON object.
type Object = map[string]any

// Encode returns the value as JSON. Markup stays as it is.
func Encode(value any) string {
	text, _ := rawjson.Marshal(value) // tests pass only plain data
	return string(text)
}

// Decode parses JSON, and fails the test if it is invalid.
func Decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	return value
}

// Includes compares decoded JSON, ignoring object members that want does not have.
func Includes(got, want any) bool {
	switch want := want.(type) {
	case Object:
		members, ok := got.(Object)
		for name, value := range want {
			ok = ok && Includes(members[name], value)
		}
		return ok
	case []any:
		items, ok := got.([]any)
		return ok && slices.EqualFunc(items, want, Includes)
	}
	return got == want
}

// Client calls the API. A route is a method and a path, such as "GET /kue/stats".
type Client struct {
	T           *testing.T
	Base, Token string
}

// Local returns a client with the made token for the admin server at host:port.
func Local(t *testing.T, address string) Client {
	return Client{T: t, Base: "http://" + address, Token: e2e.MadeToken()}
}

// Send returns the response with its body unread. Headers are name, value pairs.
func (c Client) Send(route, body string, headers ...string) *http.Response {
	c.T.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(c.T.Context(), method, c.Base+path, strings.NewReader(body))
	testenv.Must(c.T, err)
	request.Header.Set("Content-Type", "application/json")
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	response, err := (&http.Client{Timeout: 2 * Patience}).Do(request)
	testenv.Must(c.T, err)
	return response
}

// Read returns the response's body and closes it.
func (c Client) Read(response *http.Response) string {
	c.T.Helper()
	body, err := io.ReadAll(response.Body)
	testenv.Must(c.T, cmp.Or(err, response.Body.Close()))
	return string(body)
}

// Call checks the status, and that an error is problem+json. It returns the body.
func (c Client) Call(route, body string, status int, headers ...string) string {
	c.T.Helper()
	response := c.Send(route, body, headers...)
	text, kind := c.Read(response), response.Header.Get("Content-Type")
	if response.StatusCode != status || (status >= 400 && kind != "application/problem+json") {
		c.T.Errorf("%s %.100s: got %d %s %.300s, want %d", route, body, response.StatusCode, kind, text, status)
	}
	return text
}

// Expect checks that a request succeeds and its response includes the JSON in want.
func (c Client) Expect(route, body, want string) {
	c.T.Helper()
	if got := c.Call(route, body, http.StatusOK); !Includes(Decode[any](c.T, got), Decode[any](c.T, want)) {
		c.T.Errorf("%s %s: got %s, want %s", route, body, got, want)
	}
}

// Await polls until the response includes the JSON in want.
func (c Client) Await(path, want string) {
	c.T.Helper()
	for deadline := time.Now().Add(Patience); ; time.Sleep(25 * time.Millisecond) {
		got := c.Read(c.Send("GET "+path, ""))
		if Includes(Decode[any](c.T, got), Decode[any](c.T, want)) {
			return
		}
		if time.Now().After(deadline) {
			c.T.Fatalf("GET %s: got %s, want %s", path, got, want)
		}
	}
}

// Events opens a stream. The returned function reads the fields of the next event.
func (c Client) Events(path string, headers ...string) func() map[string]string {
	response := c.Send("GET "+path, "", headers...)
	lines := bufio.NewScanner(response.Body)
	return func() map[string]string {
		c.T.Helper()
		event := map[string]string{}
		for lines.Scan() {
			if name, value, ok := strings.Cut(lines.Text(), ": "); ok {
				event[name] = value
			} else if len(event) > 0 {
				return event
			}
		}
		c.T.Fatalf("stream %s ended: status %d, error %v", path, response.StatusCode, lines.Err())
		return nil
	}
}

// AwaitNewest waits until the newest entry of a kind includes the JSON in want.
func (c Client) AwaitNewest(kind, want string) {
	c.T.Helper()
	c.Await("/api/v1/audit?limit=1&kind="+kind, `{"items":[`+want+`]}`)
}

// As returns a client with the named token, whose secret is the name with "-secret".
func (c Client) As(name string) Client {
	c.Token = name + "-secret"
	return c
}

// Status does not read the body, which may be a stream.
func (c Client) Status(route, body string) int {
	c.T.Helper()
	response := c.Send(route, body)
	testenv.Must(c.T, response.Body.Close())
	return response.StatusCode
}
