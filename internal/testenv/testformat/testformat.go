// Package testformat runs decoders in tests as an engine does.
package testformat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

// Headers makes headers from names and values.
func Headers(pairs ...any) []core.Header {
	var headers []core.Header
	for i := 0; i < len(pairs); i += 2 {
		headers = append(headers, core.Header{Name: pairs[i].(string), Value: pairs[i+1]})
	}
	return headers
}

// Parse decodes a delivery of the queue "queue". A message without an id gets "derived".
func Parse(t testing.TB, decoder core.Decoder, d core.Delivery) (*core.Job, error) {
	t.Helper()
	d.Foreign = true
	d.ID = "derived"
	return core.Parser{Queue: "queue", Decoder: decoder}.Parse(t.Context(), &d)
}

// Want checks "TYPE ID PAYLOAD META" of a delivery's job. If want starts with "error: ", the rest is a part
// of the expected error.
func Want(t testing.TB, decoder core.Decoder, d core.Delivery, want string) {
	t.Helper()
	job, err := Parse(t, decoder, d)
	if part, fails := strings.CutPrefix(want, "error: "); fails && err != nil && strings.Contains(err.Error(), part) {
		return
	}
	if got := fmt.Sprintf("%s %s %s %s", job.Type, job.ID, job.Payload, job.Meta.JSON()); err != nil || got != want {
		t.Errorf("%.300q:\n got %.500s, error %v\nwant %.500s", d.Body, got, err, want)
	}
}

// CheckAny fails if a decoder panics, or returns a job that is not valid JSON or sets the engine's members.
func CheckAny(t testing.TB, decoder core.Decoder, d core.Delivery) {
	t.Helper()
	job, err := Parse(t, decoder, d)
	if err != nil && (strings.Contains(err.Error(), "panicked") || strings.Contains(err.Error(), "payload is not valid JSON")) {
		t.Fatal(err)
	}
	stored, err := core.Decode(job.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	for _, member := range []string{"crashes", "deferred", "replayed", "workflowId", "trackingRev"} {
		if stored.Meta.Get(member) != nil {
			t.Errorf("the message has set meta.%s", member)
		}
	}
}
