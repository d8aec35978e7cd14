package keycheck

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestKeysThatDoNothingAreLogged(t *testing.T) {
	for name, c := range map[string]struct{ meta, want string }{
		"an idempotency key":      {meta: `"idempotencyKey":7`},
		"a burst":                 {meta: `"debounceKey":7,"debounceSeq":"1"`},
		"debounce was bypassed":   {meta: `"debounceKey":7`, want: "meta.debounceKey has no effect"},
		"a replay":                {meta: `"debounceKey":7,"replayed":1`},
		"uniqueness was bypassed": {meta: `"uniqueKey":7,"uniqueUntil":"finished"`, want: "meta.uniqueKey has no effect"},
		"unique until finished":   {meta: `"uniqueKey":7,"uniqueUntil":"finished","uniqueOwner":"o@p"`},
		"unique for a window":     {meta: `"uniqueKey":7`},
	} {
		var lines strings.Builder
		check := &checker{log: warn.New(slog.New(slog.NewTextHandler(&lines, nil)))}
		check.listen(&core.Event{Kind: eventkind.Finished}) // A malformed message has no job.
		job, err := core.Decode(fmt.Appendf(nil, `{"jobType":"a","meta":{%s}}`, c.meta))
		testenv.Must(t, err)
		check.listen(&core.Event{Kind: eventkind.Finished, Job: job})
		got := lines.String()
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestABacklogIsOnlySampled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines strings.Builder
		check := &checker{log: warn.New(slog.New(slog.NewTextHandler(&lines, nil)))}
		finish := func(meta string) {
			job, err := core.Decode(fmt.Appendf(nil, `{"jobType":"a","meta":{%s}}`, meta))
			testenv.Must(t, err)
			check.listen(&core.Event{Kind: eventkind.Finished, Job: job})
		}
		for range checksPerSecond {
			finish(`"uniqueKey":7`)
		}
		for _, isChecked := range []bool{false, true} {
			finish(`"debounceKey":7`)
			if (lines.Len() > 0) != isChecked {
				t.Errorf("the log is %q, want a warning: %t", lines.String(), isChecked)
			}
			time.Sleep(2 * time.Second)
		}
	})
}
