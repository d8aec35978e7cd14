package move

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

func TestMoveRewritesABodyOnlyToKeepItsMeaning(t *testing.T) {
	const spaced = `{ "jobType": "x", "jobId": "a" }`
	for _, c := range []struct {
		from       processes.Spec
		key        string
		attempt    int
		body, want string
	}{
		{body: spaced, want: spaced},
		{body: "not JSON", want: "not JSON"},
		{body: `{"jobType":"x"}`, want: `"jobId":"from-broker"`},
		{from: processes.Spec{DefaultJobType: "raw"}, body: "text", attempt: 3, want: `"attempt":3`},
		{body: spaced, key: "k", want: `"partitionKey":"k"`},
		{from: processes.Spec{DefaultJobType: "raw"}, body: `[1.0]`, want: `"jobType":"raw","payload":[1.0]`},
		{from: processes.Spec{Format: core.FormatDelayQueue}, body: `{"id":"a","topic":"x"}`, want: `"jobId":"a","jobType":"x"`},
	} {
		m := &move{from: &config.Process{Spec: c.from}, to: &config.Process{}}
		stored := transport.StoredJob{Body: []byte(c.body), ID: "from-broker", Key: c.key, Attempt: c.attempt}
		job, err := m.decode(t.Context(), stored)
		if got := m.message(stored, job); err != nil || !strings.Contains(string(got.Body), c.want) || got.Delay != 0 {
			t.Errorf("%s became %s with delay %s, want %s", c.body, got.Body, got.Delay, c.want)
		}
	}
}
