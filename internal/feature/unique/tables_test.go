package unique

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	teststate.Compare(t, 200, []time.Duration{time.Second, 5 * time.Second}, func(t *testing.T, shared *state.Store) teststate.Step {
		s := storeOn(shared)
		return func(r *rand.Rand) (string, any, error) {
			process := teststate.Pick(r, "p", "q", "r")
			switch r.IntN(4) {
			case 0:
				names, err := s.processes(t.Context())
				return "processes", slices.Sorted(slices.Values(names)), err
			case 1:
				claims, err := s.overdue(t.Context(), process, time.Duration(r.IntN(3))*time.Second, 2)
				return "overdue of " + process, claims, err
			}
			owner := teststate.Pick(r, "a", "b", "c")
			c := change{
				kind: teststate.Pick(r, changeSet, changeUpdate, changeRemove), delay: time.Duration(r.IntN(9)-1) * time.Second,
				claim: state.Claim{Key: "key of " + owner, Owner: owner, JobID: "job of " + owner},
			}
			return fmt.Sprintf("%s %+v", process, c), nil, s.apply(t.Context(), process, []change{c})
		}
	})
}

func TestAWatchedKeyIsListedOnceItsJobIsDue(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, shared *state.Store) {
		s, due := storeOn(shared), state.Claim{Key: "k", Owner: "o", JobID: "id\x00", Owned: true}
		later := state.Claim{Key: "later", Owner: "o2", Owned: true}
		err := s.apply(t.Context(), "p", []change{{kind: changeSet, claim: due}, {kind: changeSet, claim: later, delay: time.Hour}})
		names, _ := s.processes(t.Context())
		claims, _ := s.overdue(t.Context(), "p", 0, 10)
		if err != nil || !slices.Equal(names, []string{"p"}) || !slices.Equal(claims, []state.Claim{due}) {
			t.Errorf("processes %q have %+v: %v", names, claims, err)
		}
	})
}
