package consumer

import (
	"errors"
	"fmt"
	"time"
)

// Debounce runs the job once the queue has got no other job of its type with the same key for wait, and
// after ten times as long at the latest. A later job supersedes it, so of a burst only the last job runs.
// The jobs of a burst do not run at the same time. It needs a state store, and cannot be combined with [Unique], [Delay] or [Key].
func Debounce(key string, wait time.Duration) PublishOption {
	return func(d *draft) error {
		if key == "" || wait < time.Millisecond {
			return fmt.Errorf("a debounced job needs a key and a wait of at least 1ms, not %q and %s", key, wait)
		}
		return errors.Join(d.Job.Meta.Set("debounceKey", keyText(key)), d.Job.Meta.Set("debounceMs", wait.Milliseconds()))
	}
}

// DebounceMaxWait ends a burst of [Debounce] jobs that has lasted for limit: its last job runs,
// and the next one starts a new burst. The default is the queue's, or ten quiet periods. Zero means no limit.
func DebounceMaxWait(limit time.Duration) PublishOption {
	return func(d *draft) error {
		if limit != 0 && limit < time.Millisecond {
			return fmt.Errorf("the maximum wait must be 0 or at least 1ms, not %s", limit)
		}
		return d.Job.Meta.Set("debounceMaxMs", limit.Milliseconds())
	}
}

// UniqueUntilFinished rejects the job with [ErrDuplicate] while the queue has an unfinished job of its type
// that was published with the same key. A job that waits for a retry is unfinished. It needs a
// state store, which the publisher and the workers must share.
func UniqueUntilFinished(key string) PublishOption {
	return func(d *draft) error {
		if key == "" {
			return errors.New("the unique key is empty")
		}
		return errors.Join(d.Job.Meta.Set("uniqueKey", keyText(key)), d.Job.Meta.Set("uniqueUntil", "finished"))
	}
}
