package track

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// publishLarge reports more publishes than the buffer holds, and returns their number.
func (f *fixture) publishLarge() int64 {
	const jobs = 20
	payload := `["` + strings.Repeat("x", bufferMax/16) + `"]`
	for i := range jobs {
		f.Published(f.ctx, "p", core.Outgoing{Job: newJob(strconv.Itoa(i), "t", payload)})
	}
	return jobs
}

func TestLargeBatchWaitsForAWorkingStore(t *testing.T) {
	withRig(t, tracking.Options{MaxValueSize: bufferMax}, func(t *testing.T, r *rig) {
		r.publishLarge()
		equal(t, "dropped", r.Dropped(), 0)
	})
}

func TestOutageDropsOnlyTheUpdatesBeyondTheBuffer(t *testing.T) {
	withRig(t, tracking.Options{MaxValueSize: bufferMax}, func(t *testing.T, r *rig) {
		r.backend.fail("Modify")
		published := r.publishLarge()
		r.backend.fail()
		time.Sleep(time.Second)
		counts, err := r.Counts(r.ctx, "", "")
		testenv.Must(t, err)
		equal(t, "recorded and dropped", []int64{counts[tracking.StateInactive], r.Dropped()}, []int64{15, published - 15})
		equal(t, "log", []int{r.logged("tracking.store_down"), r.logged("tracking.store_up")}, []int{1, 1})
	})
}

func TestCloseReportsUpdatesThatAnOutageHasKept(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.backend.fail("Modify")
		r.publishThrough(foreignJob("j"))
		time.Sleep(time.Second)
		wantError(t, r.Drain(context.Background()), errDown)
	})
}

func TestFailureAfterCloseIsNoOutage(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.backend.fail("Modify")
		r.Published(r.ctx, "p", core.Outgoing{Job: foreignJob("j")})
		wantError(t, r.Drain(context.Background()), errDown)
		equal(t, "warnings", r.logged("tracking.store_down"), 0)
	})
}
