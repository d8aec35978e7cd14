package checkpoint

import (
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
