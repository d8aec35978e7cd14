package state_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestReportsOnTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	teststate.Compare(t, 100, []time.Duration{time.Second, 3 * time.Second, time.Minute}, func(t *testing.T, s *state.Store) teststate.Step {
		pickTopic := func(r *rand.Rand) state.Topic {
			return state.Topic{Kind: teststate.Pick(r, state.WaitingReports, "other"), Name: teststate.Pick(r, "p", "q")}
		}
		return func(r *rand.Rand) (string, any, error) {
			written := pickTopic(r)
			read := pickTopic(r)
			owner := teststate.Pick(r, "a", "b", "c")
			lifetime := teststate.Pick(r, 0, 2500*time.Millisecond, 90*time.Second)
			err := s.WriteReport(t.Context(), written, owner, lifetime, owner)
			reports, readErr := state.ReadReports[string](t.Context(), s, read)
			slices.SortFunc(reports, func(a, b state.Report[string]) int { return cmp.Compare(a.Value, b.Value) })
			return fmt.Sprint(written, owner, lifetime, read), reports, errors.Join(err, readErr)
		}
	})
}
