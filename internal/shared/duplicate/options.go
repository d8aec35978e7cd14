package duplicate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
)

// maxDebounce keeps times in microseconds exact in Lua.
const maxDebounce = 366 * 24 * time.Hour

// defaultPeriods is the maximum wait of a burst in quiet periods, unless its job or process has one.
const defaultPeriods = 10

// HasOptions is a fast test for the members of meta that DebounceTimes and CheckUntil read.
func HasOptions(job *core.Job) bool {
	meta := job.Meta.JSON()
	return bytes.Contains(meta, []byte(`"debounce`)) || bytes.Contains(meta, []byte(`"uniqueUntil"`))
}

// DebounceKey returns meta.debounceKey, or "".
func DebounceKey(job *core.Job) string {
	if !bytes.Contains(job.Meta.JSON(), []byte("debounceKey")) { // avoids parsing
		return ""
	}
	return job.Meta.Text("debounceKey")
}

// DebounceTimes returns the quiet period and the maximum wait of a job, given the defaults of its
// process. Both are 0 for a job that is not debounced.
func DebounceTimes(job *core.Job, defaultWait, defaultMax time.Duration) (wait, maxWait time.Duration, err error) {
	if DebounceKey(job) == "" {
		for _, name := range []string{"debounceMs", "debounceMaxMs"} {
			if job.Meta.Text(name) != "" {
				return 0, 0, fmt.Errorf("meta.%s needs a meta.debounceKey that is not empty", name)
			}
		}
		return 0, 0, nil
	}
	if bytes.ContainsAny(job.Meta.Get("debounceKey")[:1], "{[tf") {
		return 0, 0, errors.New("meta.debounceKey must be a string or a number")
	}
	wait, err = millis(job, "debounceMs", 1, defaultWait)
	if err != nil {
		return 0, 0, err
	}
	maxWait, err = millis(job, "debounceMaxMs", 0, cmp.Or(defaultMax, defaultPeriods*wait))
	switch {
	case err != nil:
		return 0, 0, err
	case wait == 0:
		return 0, 0, errors.New("meta.debounceKey needs a quiet period: set meta.debounceMs, or debounce.wait in the config file")
	case maxWait > 0 && maxWait < wait:
		return 0, 0, fmt.Errorf("the maximum wait of %s (meta.debounceMaxMs or debounce.max_wait) is less than the wait of %s (meta.debounceMs or debounce.wait)", maxWait, wait)
	}
	return wait, maxWait, nil
}

func millis(job *core.Job, name string, least float64, fallback time.Duration) (time.Duration, error) {
	text := job.Meta.Text(name)
	if raw := job.Meta.Get(name); raw == nil || string(raw) == "null" {
		return min(fallback, maxDebounce), nil
	}
	ms, err := strconv.ParseFloat(text, 64)
	if err != nil || !(ms >= least && ms <= float64(maxDebounce.Milliseconds())) {
		return 0, fmt.Errorf("meta.%s must be a number of milliseconds between %.0f and one year", name, least)
	}
	return time.Duration(math.Ceil(ms)) * time.Millisecond, nil
}

// UntilFinished reports whether a job holds its unique key until it has finished.
func UntilFinished(job *core.Job, byDefault bool) bool {
	until := job.Meta.Text("uniqueUntil")
	return until == "finished" || (until == "" && byDefault)
}

// CheckUntil validates meta.uniqueUntil.
func CheckUntil(job *core.Job) error {
	until := job.Meta.Text("uniqueUntil")
	if until == "" {
		return nil
	}
	switch {
	case until != "finished" && until != "window":
		return errors.New("meta.uniqueUntil must be finished or window")
	case UniqueKey(job) == "":
		return errors.New("meta.uniqueUntil needs a meta.uniqueKey that is not empty")
	}
	return nil
}
