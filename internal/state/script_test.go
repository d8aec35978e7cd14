package state_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/internal/testenv/luastore"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// anyCommand replies with the type and the text of a command's reply.
var anyCommand = teststate.Script(`
local function run(command, ...) return redis.call(command, key, ...) end
local reply = run(...)
if type(reply) ~= 'table' then return tostring(reply) .. (reply == 'OK' and '' or ' ' .. type(reply)) end
if reply.ok then return reply.ok end
if ... == 'HGETALL' then table.sort(reply) end
return reply`)

func TestSimulatedCommandsMatchRedis(t *testing.T) {
	t.Parallel()
	memory := state.New(luastore.New(), slog.New(slog.DiscardHandler))
	redis := state.New(redisstate.New(testredis.Start(t).Client(), "test", false), slog.New(slog.DiscardHandler))
	commands := map[string][]string{
		"string": {"GET", "SET m", "SET m NX", "SET m GET", "SET m NX PX 60000", "DEL", "PEXPIRE 60000", "PEXPIRE 0"},
		"hash":   {"HSET m n", "HSET m n m n", "HINCRBY m n", "HGET m", "HMGET m m", "HGETALL", "HLEN", "HDEL m m", "DEL"},
		"sorted": {
			"ZADD n m", "ZADD n m n m", "ZADD 1767225600123456 m", "ZSCORE m", "ZCARD", "ZCOUNT (n n", "ZREM m", "ZRANGE n n", "ZRANGE n n REV WITHSCORES",
			"ZRANGE -inf (n BYSCORE WITHSCORES", "ZRANGE +inf n BYSCORE REV LIMIT 1 2", "ZRANGE n +inf BYSCORE LIMIT 0 -1",
		},
	}
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 3000 {
		key := []string{"string", "hash", "sorted"}[i%3]
		args := strings.Fields(commands[key][r.IntN(len(commands[key]))])
		for j, arg := range args {
			if arg == "m" {
				args[j] = string(rune('a' + r.IntN(6)))
			} else if strings.TrimPrefix(arg, "(") == "n" {
				args[j] = arg[:len(arg)-1] + fmt.Sprint(r.IntN(9)-4)
			}
		}
		got, gotErr := memory.Run(t.Context(), anyCommand, state.Call{Key: key, Args: args})
		want, wantErr := redis.Run(t.Context(), anyCommand, state.Call{Key: key, Args: args})
		if !slices.Equal(got, want) || gotErr != nil || wantErr != nil {
			t.Fatalf("command %d, %v: memory replied %q (%v), Redis %q (%v)", i, args, got, gotErr, want, wantErr)
		}
	}
}

func TestOverdraftWritesCollectionsToAFullServer(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	if err := server.Client().ConfigSet(t.Context(), "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	count := teststate.Script(`return tostring(write('HINCRBY', key, 'n', 1))`)
	for _, overdraft := range []bool{false, true} {
		store := state.New(redisstate.New(server.Client(), "test", overdraft), slog.New(slog.DiscardHandler))
		store.Run(t.Context(), count, state.Call{Key: "k"})
		if got, err := store.Run(t.Context(), count, state.Call{Key: "k"}); (err == nil) != overdraft || (overdraft && got[0] != "2") {
			t.Errorf("overdraft %t: got %v, %v", overdraft, got, err)
		}
	}
}

func TestSeparateStoreHasItsOwnHealth(t *testing.T) {
	t.Parallel()
	store := state.New(luastore.New(), slog.New(slog.DiscardHandler))
	separate := store.Separate("fleet")
	_, err := separate.Run(t.Context(), anyCommand, state.Call{Key: "k", Args: []string{"FLUSHALL"}})
	_, separateDown := separate.Outage()
	if _, down := store.Outage(); err == nil || !separateDown || down {
		t.Errorf("error %v; the separate store is down: %t, the other: %t", err, separateDown, down)
	}
}
