package teststate

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/luastore"
)

// Step makes a random call, and returns what it was and what the store answered. The answer is
// compared as it prints with %+v, so it must hold no pointer.
type Step func(r *rand.Rand) (call string, answer any, err error)

// Compare gives a feature's scripts and its rules on tables the same seeded operations, on a virtual
// clock, and fails at the first different answer. begin is called once for each store and seed. Before a
// step, one of the pauses may pass.
func Compare(t *testing.T, steps int, pauses []time.Duration, begin func(*testing.T, *state.Store) Step) {
	seeds := 10
	if testenv.IsFull() {
		seeds = 200
	}
	for seed := range uint64(seeds) {
		synctest.Test(t, func(t *testing.T) {
			onScripts, onTables := begin(t, open(t, luastore.New())), begin(t, open(t, state.NewMemoryBackend()))
			clock := rand.New(rand.NewPCG(seed, 0))
			first, second := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 1))
			for step := range steps {
				if clock.IntN(3) == 0 {
					time.Sleep(pauses[clock.IntN(len(pauses))])
				}
				call, want, wantErr := onScripts(first)
				_, got, err := onTables(second)
				if fmt.Sprintf("%+v %v", got, err) != fmt.Sprintf("%+v %v", want, wantErr) {
					t.Fatalf("seed %d, step %d, %s:\n tables: %+v, %v\nscripts: %+v, %v", seed, step, call, got, err, want, wantErr)
				}
			}
		})
	}
}

// Pick returns one of some values.
func Pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }
