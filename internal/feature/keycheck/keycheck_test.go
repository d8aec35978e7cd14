package keycheck

import (
	"fmt"
	"hash/maphash"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestKeysThatDoNothingOrTooMuchAreLogged(t *testing.T) {
	for name, c := range map[string]struct {
		meta, secondType, want string
		ttl                    time.Duration
	}{
		"idempotency is off":       {meta: `"idempotencyKey":7`, secondType: "a", want: "set idempotency.ttl"},
		"a true duplicate":         {meta: `"idempotencyKey":7`, secondType: "a", ttl: time.Hour},
		"two types are duplicates": {meta: `"idempotencyKey":7`, secondType: "b", ttl: time.Hour, want: "same meta.idempotencyKey"},
		"a true burst":             {meta: `"debounceKey":7,"debounceSeq":"1"`, secondType: "a"},
		"two types are in a burst": {meta: `"debounceKey":7,"debounceSeq":"1"`, secondType: "b", want: "same meta.debounceKey"},
		"debounce was bypassed":    {meta: `"debounceKey":7`, secondType: "a", want: "meta.debounceKey has no effect"},
		"a replay":                 {meta: `"debounceKey":7,"replayed":1`, secondType: "b"},
		"uniqueness was bypassed":  {meta: `"uniqueKey":7,"uniqueUntil":"finished"`, secondType: "a", want: "meta.uniqueKey has no effect"},
		"unique until finished":    {meta: `"uniqueKey":7,"uniqueUntil":"finished","uniqueOwner":"o@p"`, secondType: "a"},
		"unique for a window":      {meta: `"uniqueKey":7`, secondType: "a"},
	} {
		var lines strings.Builder
		check := &checker{process: &config.Process{IdempotencyTTL: c.ttl}, log: warn.New(slog.New(slog.NewTextHandler(&lines, nil))), seed: maphash.MakeSeed()}
		check.listen(&core.Event{Kind: core.EventFinished}) // A malformed message has no job.
		for _, jobType := range []string{"a", c.secondType} {
			job, err := core.Decode(fmt.Appendf(nil, `{"jobType":%q,"meta":{%s}}`, jobType, c.meta))
			if err != nil {
				t.Fatal(err)
			}
			check.listen(&core.Event{Kind: core.EventFinished, Job: job})
		}
		got := lines.String()
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestABacklogIsOnlySampled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines strings.Builder
		check := &checker{process: &config.Process{}, log: warn.New(slog.New(slog.NewTextHandler(&lines, nil)))}
		finish := func(meta string) {
			job, err := core.Decode(fmt.Appendf(nil, `{"jobType":"a","meta":{%s}}`, meta))
			testenv.Must(t, err)
			check.listen(&core.Event{Kind: core.EventFinished, Job: job})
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
