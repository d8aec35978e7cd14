// Package teststate runs a test on every backend of the state store.
package teststate

import (
	"context"
	"log/slog"
	"maps"
	"testing"
	"testing/fstest"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv/luastore"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

type backends map[string]func(*testing.T) state.Backend

func scripted() backends {
	return backends{
		"lua":   func(*testing.T) state.Backend { return luastore.New() },
		"redis": func(t *testing.T) state.Backend { return redisstate.New(testredis.Start(t).Client(), "test", false) },
		"cluster": func(t *testing.T) state.Backend {
			return redisstate.New(testredis.StartCluster(t, false).Client(), "test", false)
		},
		"embedded": func(t *testing.T) state.Backend {
			driver, err := embedded.New(redis.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { driver.Close(t.Context()) })
			return redisstate.New(driver.NewClient(), "test", false)
		},
	}
}

func all() backends {
	all := backends{"memory": func(*testing.T) state.Backend { return state.NewMemoryBackend() }}
	for _, kind := range testsql.PostgresKinds {
		all[string(kind)] = func(t *testing.T) state.Backend {
			return state.OnTables(table.Postgres{DB: testsql.Start(t, kind).Tables(t)})
		}
	}
	maps.Copy(all, scripted())
	return all
}

func (b backends) run(t *testing.T, test func(*testing.T, state.Backend)) {
	for name, open := range b {
		t.Run(name, func(t *testing.T) { test(t, open(t)) })
	}
}

func (b backends) runOnStores(t *testing.T, test func(*testing.T, *state.Store)) {
	b.run(t, func(t *testing.T, backend state.Backend) { test(t, open(t, backend)) })
}

func open(t *testing.T, backend state.Backend) *state.Store {
	store := state.New(backend, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { store.Close(context.Background()) })
	return store
}

// Each runs test with an empty store of each kind.
func Each(t *testing.T, test func(*testing.T, *state.Store)) { all().runOnStores(t, test) }

// EachScripted is Each for the kinds that run scripts.
func EachScripted(t *testing.T, test func(*testing.T, *state.Store)) { scripted().runOnStores(t, test) }

// EachBackend is Each for a test that builds its own store, and closes it.
func EachBackend(t *testing.T, test func(*testing.T, state.Backend)) { all().run(t, test) }

// Script returns a script with the given source.
func Script(source string) *state.Script {
	return state.LoadScript(fstest.MapFS{"lua/test.lua": {Data: []byte(source + "\n")}}, "test")
}
