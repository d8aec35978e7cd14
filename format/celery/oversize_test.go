package celery

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestTheNoticeOfAnOversizedTaskHasItsCanvasOnlyIfThatFits(t *testing.T) {
	t.Parallel()
	const limit = 1000
	large := `"` + strings.Repeat("x", limit) + `"`
	headers := core.Fields{{Name: "id", Value: []byte("7")}, {Name: "task", Value: []byte("show")}, {Name: "retries", Value: []byte("1"), JSON: true}, {Name: "group"}}
	for body, canvas := range map[string]string{
		`[[` + large + `],{},{"chord":{"task":"total"}}]`: `{"chord":{"task":"total"}}`,
		`[[],{},{"chain":[` + large + `]}]`:               "null",
		"\x80" + large:                                    "null",
	} {
		notice := workerDecoder{}.OversizeNotice(&core.Origin{Body: []byte(body), Headers: headers}, limit, "too large")
		want := `{"error":"too large","headers":{"group":null,"id":"7","retries":1,"task":"show"},"properties":{},"canvas":` + canvas + `}`
		if string(notice.Payload) != want {
			t.Errorf("got %s\nwant %s", notice.Payload, want)
		}
	}
	if notice := (workerDecoder{}).OversizeNotice(&core.Origin{Body: []byte(large)}, limit, "too large"); notice != nil {
		t.Errorf("a message that is no task has the notice %s", notice.Payload)
	}
}
