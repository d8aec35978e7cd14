package checkpoint

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestARecordBelongsOnlyToAJobOfTheSamePublish(t *testing.T) {
	t.Parallel()
	decode := func(members string) *core.Job {
		job, err := core.Decode([]byte(`{"jobId":"a","jobType":"t"` + members + `}`))
		if err != nil {
			t.Fatal(err)
		}
		return job
	}
	first, second, timeless := decode(`,"createdAt":1720764000`), decode(`,"createdAt":1720764001`), decode("")
	for name, c := range map[string]struct {
		writer, reader *core.Job
		returned, want bool
	}{
		"the same time":                {writer: first, reader: first, want: true},
		"another time":                 {writer: first, reader: second, returned: true},
		"no time, at a first delivery": {writer: timeless, reader: timeless},
		"no time, after a return":      {writer: timeless, reader: first, returned: true, want: true},
	} {
		got := belongsTo(record{created: createdOf(c.writer)}, c.reader, c.returned)
		if got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestKeyTellsPublishesApartAndSurvivesARetry(t *testing.T) {
	t.Parallel()
	const envelope = `{"jobId":"a","jobType":"t","payload":[1],"meta":{},"attempt":1}`
	key := func(process, body string) string {
		job, err := core.Decode([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		return keyOf(process, job)
	}
	first := key("p", envelope)
	if key("other", envelope) == first {
		t.Error("two processes share a key")
	}
	for name, c := range map[string]struct {
		old, new string
		same     bool
	}{
		"another id":       {old: `"a"`, new: `"b"`},
		"another type":     {old: `"t"`, new: `"u"`},
		"another payload":  {old: `[1]`, new: `[2]`},
		"another publish":  {old: `{}`, new: `{"publishId":"x"}`},
		"another revision": {old: `{}`, new: `{"trackingRev":2}`},
		"a retry":          {old: `{},"attempt":1`, new: `{"crashes":1},"attempt":2`, same: true},
	} {
		same := key("p", strings.Replace(envelope, c.old, c.new, 1)) == first
		if same != c.same {
			t.Errorf("%s has the same key: %v, want %v", name, same, c.same)
		}
	}
}
