package keylimit

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

var oddKeys = []string{"7", "07", "a b\n{c}", "\x00", "\xff", "\xfe", strings.Repeat("k", maxKeyBytes-1) + "1", strings.Repeat("k", maxKeyBytes-1) + "2"}

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	pauses := []time.Duration{time.Millisecond, time.Hour, 400 * 24 * time.Hour}
	teststate.Compare(t, 60, pauses, func(t *testing.T, store *state.Store) teststate.Step {
		want := map[string]Values{"p": {}, "q": {}}
		return func(r *rand.Rand) (string, any, error) {
			process, key := teststate.Pick(r, "p", "q"), teststate.Pick(r, oddKeys...)
			value := teststate.Pick(r, Value{}, Value{Concurrency: 3}, Value{Concurrency: 1, Rate: 5, Per: time.Minute})
			testenv.Must(t, write(t.Context(), store, process, key, value))
			want[process][key] = value
			maps.DeleteFunc(want[process], func(_ string, v Value) bool { return v == Value{} })
			got, err := read(t.Context(), store, process)
			if !maps.Equal(got, want[process]) {
				t.Errorf("read %v, want %v", got, want[process])
			}
			return fmt.Sprintf("%s %q %v", process, key, value), got, err
		}
	})
}

func TestEveryStoreKeepsKeysOfAnyBytesApart(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		want := Values{}
		for i, key := range oddKeys {
			want[key] = Value{Concurrency: i + 1}
			testenv.Must(t, write(t.Context(), store, "p", key, want[key]))
		}
		testenv.Must(t, write(t.Context(), store, "p", "\xfe", Value{}))
		delete(want, "\xfe")
		got, err := read(t.Context(), store, "p")
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("read %v and %v, want %v", got, err, want)
		}
	})
}

func TestValuesAreChecked(t *testing.T) {
	both := &config.Process{
		ConcurrencyLimit: config.ConcurrencyLimit{Limit: 2, By: "type"},
		RateLimit:        config.RateLimit{Limit: 100, Per: time.Second, Burst: 50, By: "type"},
	}
	whole := &config.Process{ConcurrencyLimit: config.ConcurrencyLimit{Limit: 2}}
	for name, c := range map[string]struct {
		process *config.Process
		value   Value
		want    error
	}{
		"a rate below the burst": {both, Value{Rate: 1, Per: time.Hour}, nil},
		"nothing":                {both, Value{}, host.ErrInvalid},
		"negative concurrency":   {both, Value{Concurrency: -1}, host.ErrInvalid},
		"negative rate":          {both, Value{Rate: -1}, host.ErrInvalid},
		"negative period":        {both, Value{Rate: 1, Per: -time.Second}, host.ErrInvalid},
		"only a period":          {both, Value{Concurrency: 1, Per: time.Second}, host.ErrInvalid},
		"too fast":               {both, Value{Rate: 2_000_000, Per: time.Second}, host.ErrInvalid},
		"no by":                  {whole, Value{Concurrency: 1}, errors.ErrUnsupported},
		"no rate limit":          {whole, Value{Rate: 1}, errors.ErrUnsupported},
	} {
		if err := check(c.process, c.value); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
