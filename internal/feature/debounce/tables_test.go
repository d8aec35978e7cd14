package debounce

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	pauses := []time.Duration{time.Millisecond, time.Second, 2 * time.Second, 4 * time.Second, 70 * time.Second}
	teststate.Compare(t, 500, pauses, func(t *testing.T, shared *state.Store) teststate.Step {
		s, ctx := storeOn(shared), t.Context()
		jobs := []storedJob{{key: "{k}", id: "unnumbered"}}
		var runs []deliveryEnd
		return func(r *rand.Rand) (string, any, error) {
			job := jobs[max(len(jobs)-1-r.IntN(4), 0)]
			switch action := r.IntN(9); {
			case action < 2:
				got, err := s.number(ctx, []newJob{{key: job.key, wait: 2 * time.Second, maxWait: teststate.Pick(r, 0, 3*time.Second, 3*time.Second)}})
				if err == nil {
					jobs = append(jobs, storedJob{key: job.key, id: fmt.Sprint(r.IntN(3)), sequence: got[0].sequence, publish: r.Uint64N(3)})
				}
				return "number", got, err
			case action < 4:
				return fmt.Sprintf("confirm %+v", job), nil, s.confirm(ctx, []storedJob{job})
			case action == 4:
				return fmt.Sprintf("drop %+v", job), nil, s.finish(ctx, []deliveryEnd{{key: job.key, sequence: job.sequence, ending: endDropped}})
			case action < 7 && len(runs) > 0:
				end := runs[0]
				runs = runs[1:]
				end.ending = teststate.Pick(r, endSucceeded, endFailed)
				return fmt.Sprintf("finish %+v", end), nil, s.finish(ctx, []deliveryEnd{end})
			}
			token := fmt.Sprint(r.Uint32())
			got, err := s.admit(ctx, []storedJob{job}, []string{token})
			if err == nil && !got[0].superseded && !got[0].repeated && !got[0].inUse {
				runs = append(runs, deliveryEnd{key: job.key, sequence: got[0].sequence, owner: ownerOf(got[0].sequence, token)})
			}
			return fmt.Sprintf("admit %+v", job), got, err
		}
	})
}
