package concurrency

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	pauses := []time.Duration{time.Millisecond, 90 * time.Millisecond, 400 * time.Millisecond, 800 * time.Millisecond, 6 * time.Second}
	teststate.Compare(t, 400, pauses, func(t *testing.T, shared *state.Store) teststate.Step {
		s, sequence := storeOn(shared), 10
		return func(r *rand.Rand) (string, any, error) {
			sequence++
			key := teststate.Pick(r, "a", "b")
			switch r.IntN(12) {
			case 0:
				usage, err := s.usage(t.Context(), []listedKey{{name: "a", value: "A"}, {name: "b", value: "B"}})
				return "usage", usage, err
			case 1:
				var offered []listedKey
				for i := range r.IntN(maxListed) + 1 {
					name := fmt.Sprintf("%s%x", keyPrefix("p"), i*3+sequence%3)
					offered = append(offered, listedKey{name: name, value: "\x00" + name, load: (r.IntN(50)*1000+sequence)*1000 + i})
				}
				err := s.offerBusiest(t.Context(), "p", offered)
				listed, readErr := s.busiest(t.Context(), "p")
				return "busiest", listed, errors.Join(err, readErr)
			case 2:
				// An owner that leaves reads no answer, and the script saves itself the work.
				_, err := s.sync(t.Context(), teststate.Pick(r, "x", "y", "z"), sequence, []update{{key: key, limit: 4}})
				return "leave", nil, err
			}
			u := update{
				key: key, running: r.IntN(3), want: r.IntN(3), waited: time.Duration(r.IntN(3)) * 400 * time.Millisecond,
				ended: teststate.Pick(r, 0, 0, 1, 20), cost: teststate.Pick(r, 0, time.Millisecond, time.Second, time.Minute),
				postpone: teststate.Pick(r, 0, 0, 3, 500), rank: teststate.Pick(r, 0, 1, 4, 4, 5),
				limit: teststate.Pick(r, 4, 4, 4, 1, 50), isRepaced: r.IntN(10) == 0,
			}
			u.waiting = max(u.want+r.IntN(2), 1-u.running)
			owner, number := teststate.Pick(r, "x", "y", "z"), sequence-teststate.Pick(r, 0, 0, 0, 8)
			answers, err := s.sync(t.Context(), owner, number, []update{u})
			return fmt.Sprintf("%s %d %+v", owner, number, u), answers, err
		}
	})
}
