package state_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestKeysInTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	teststate.Compare(t, 400, []time.Duration{time.Second, 4 * time.Second}, func(t *testing.T, s *state.Store) teststate.Step {
		return func(r *rand.Rand) (string, any, error) {
			claims := make([]state.Claim, r.IntN(3)+1)
			for i := range claims {
				claims[i] = state.Claim{
					Key: teststate.Pick(r, "k", "l"), Owner: teststate.Pick(r, "a", "b"), JobID: teststate.Pick(r, "1", "\x002"),
					From: teststate.Pick(r, "a", "b"), TTL: teststate.Pick(r, 0, 5*time.Second), Owned: r.IntN(2) == 0, WhileLeased: r.IntN(2) == 0,
					Former: teststate.Pick(r, "", "", "former"), Note: teststate.Pick(r, "", "x\ny"),
				}
			}
			if r.IntN(5) == 0 {
				claims[0].Key = "former"
				claims[0].Former = ""
			}
			call := fmt.Sprintf(" %+v", claims)
			switch r.IntN(8) {
			case 0, 1:
				return "finish" + call, nil, s.Finish(t.Context(), claims...)
			case 2:
				freed, err := s.FreeDone(t.Context(), claims...)
				return "free" + call, freed, err
			case 3:
				return "forget" + call, nil, s.Leases.Forget(t.Context(), claims...)
			case 4:
				return "transfer" + call, nil, s.Transfer(t.Context(), 3*time.Second, claims...)
			}
			statuses, err := s.Acquire(t.Context(), 3*time.Second, claims...)
			return "acquire" + call, statuses, err
		}
	})
}
