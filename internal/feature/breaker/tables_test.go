package breaker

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
	teststate.Compare(t, 200, []time.Duration{time.Millisecond, 20 * time.Second, 2 * time.Minute}, func(t *testing.T, shared *state.Store) teststate.Step {
		revisions, cursor := map[string]int64{}, int64(0)
		return func(r *rand.Rand) (string, any, error) {
			var writes []write
			for range r.IntN(3) {
				key := teststate.Pick(r, "", "a", "b\x00")
				expires := instant(time.Now().UnixMilli()).add(teststate.Pick(r, 0, time.Minute))
				writes = append(writes, write{key: key, expected: teststate.Pick(r, revisions[key], revisions[key], 1), record: record{Failures: r.IntN(9), Expires: expires}})
			}
			from := teststate.Pick(r, cursor, cursor, 0)
			c, err := storeOn(shared, "p", teststate.Pick(r, "type", "type", "")).sync(t.Context(), from, writes)
			for key, s := range c.records {
				revisions[key] = s.revision
			}
			cursor = c.cursor
			return fmt.Sprintf("from %d: %+v", from, writes), c, err
		}
	})
}
