package checkpoint

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	teststate.Compare(t, 300, []time.Duration{time.Second, lifetime / 2}, func(t *testing.T, shared *state.Store) teststate.Step {
		s := storeOn(shared)
		return func(r *rand.Rand) (string, any, error) {
			key := teststate.Pick(r, "checkpoint:p:a", "checkpoint:p:b")
			switch r.IntN(8) {
			case 0:
				return "remove " + key, nil, s.remove(t.Context(), []string{key})
			case 1, 2, 3:
				records, err := s.read(t.Context(), []string{key})
				return "read " + key, records, err
			}
			w := write{key: key, owner: teststate.Pick(r, "x", "y"), age: time.Duration(r.IntN(4)) * time.Second, mayTake: r.IntN(2) == 0}
			w.Saves = 1 + r.Int64N(4)
			w.Returns = r.IntN(3)
			w.created = r.Int64N(2)
			w.Value = teststate.Pick(r, nil, []byte(`1`), []byte(`{"a": " 1 2 "}`))
			results, err := s.write(t.Context(), []write{w})
			return fmt.Sprintf("write %+v", w), results, err
		}
	})
}

func TestStoreRefusesTheWritesOfAStaleRun(t *testing.T) {
	t.Parallel()
	const key = "checkpoint:p:job"
	const later = "{\"id\": 9007199254740993,\n\"é\":[\"\\u0000\"]}"
	teststate.Each(t, func(t *testing.T, shared *state.Store) {
		s := storeOn(shared)
		try := func(w write, saves int64, value string, want result) {
			t.Helper()
			w.key = key
			w.Checkpoint = core.Checkpoint{Value: []byte(value), Saves: saves}
			results, err := s.write(t.Context(), []write{w})
			if err != nil || results[0] != want {
				t.Fatalf("the write of %s gave %v and %v, want %s", value, results, err, want)
			}
		}
		wantStored := func(want string) {
			t.Helper()
			records, err := s.read(t.Context(), []string{key})
			if err != nil || string(records[0].Value) != want {
				t.Fatalf("the store has %+v, want %s: %v", records, want, err)
			}
		}
		try(write{owner: "stale", age: time.Hour, mayTake: true}, 1, `1`, resultStored)
		// As a text, 10 would sort before 2.
		try(write{owner: "next", mayTake: true}, 10, later, resultStored)
		try(write{owner: "next"}, 2, `"overtaken"`, resultStored)
		try(write{owner: "stale", age: time.Hour}, 9, `"late"`, resultRefused)
		try(write{owner: "silent", age: time.Hour, mayTake: true}, 9, `"late and first"`, resultRefused)
		wantStored(later)

		err := s.remove(t.Context(), []string{key})
		if err != nil {
			t.Fatal(err)
		}
		try(write{owner: "stale", age: time.Hour}, 10, `"after the end"`, resultMissing)
		wantStored("")
	})
}
