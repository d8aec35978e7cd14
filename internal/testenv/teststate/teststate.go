// Package teststate runs a test on every backend of the state store.
package teststate

import (
	"context"
	"log/slog"
	"testing"
	"testing/fstest"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

// Each runs test with an empty store of each kind.
func Each(t *testing.T, test func(*testing.T, *state.Store)) {
	EachBackend(t, func(t *testing.T, backend state.Backend) {
		store := state.New(backend, slog.New(slog.DiscardHandler))
		t.Cleanup(func() { store.Close(context.Background()) })
		test(t, store)
	})
}

// EachBackend is Each for a test that builds its own store, and closes it.
func EachBackend(t *testing.T, test func(*testing.T, state.Backend)) {
	for name, open := range map[string]func(*testing.T) state.Backend{
		"memory": func(*testing.T) state.Backend { return state.NewMemoryBackend() },
		"redis":  func(t *testing.T) state.Backend { return state.NewRedis(testredis.Start(t).Client(), "test", false) },
		"cluster": func(t *testing.T) state.Backend {
			return state.NewRedis(testredis.StartCluster(t, false).Client(), "test", false)
		},
		"embedded": func(t *testing.T) state.Backend {
			driver, err := embedded.New(redis.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { driver.Close(t.Context()) })
			return state.NewRedis(driver.NewClient(), "test", false)
		},
	} {
		t.Run(name, func(t *testing.T) { test(t, open(t)) })
	}
}

// Script returns a script with the given source.
func Script(source string) *state.Script {
	return state.LoadScript(fstest.MapFS{"lua/test.lua": {Data: []byte(source + "\n")}}, "test")
}
