package track

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestWaitEndsWithItsContext(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("j"))
		ctx, cancel := context.WithTimeout(r.ctx, time.Second)
		defer cancel()
		wantError(t, errorOf(r.Wait(ctx, "j")), context.DeadlineExceeded)
	})
}

func TestWaitReturnsTheJobWithItsPayload(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.succeeded(r.newPublish("j"), "1")
		job, err := r.Wait(r.ctx, "j")
		testenv.Must(t, err)
		equal(t, "payload", string(job.Payload), "{}")
	})
}

func TestWaitKeepsFollowingTheJobThatItFoundFirst(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		first := r.enqueue("p", r.newPublish("j"))
		time.AfterFunc(time.Second, func() { r.enqueue("other", r.newPublish("j")) })
		time.AfterFunc(2*time.Second, func() { r.succeeded(first, "1") })
		job, err := r.Wait(r.ctx, "j")
		testenv.Must(t, err)
		equal(t, "process", job.Process, "p")
		wantError(t, errorOf(r.Wait(r.ctx, "j")), tracking.ErrAmbiguous)

		testenv.Must(t, r.In("other").Remove(r.ctx, "j"))
		testenv.Must(t, errorOf(r.Wait(r.ctx, "j")))
	})
}

func TestWaitRefusesARecordOfALaterFormat(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.rewrite("j", func(*jobrecord.Entry) []byte { return []byte("\x02later") })
		wantError(t, errorOf(r.Wait(r.ctx, "j")), codec.ErrUnreadable)
	})
}

func TestWaitSaysThatTheOutcomeOfALostJobIsUnknown(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		for _, reason := range []string{jobrecord.ReasonLost, jobrecord.ReasonEmptied} {
			u := r.runUpdate("p", r.newPublish(reason), core.OutcomeDiscarded)
			u.Reason = reason
			testenv.Must(t, r.buffer.write(r.ctx, []*update{u}))
			_, err := r.Wait(r.ctx, reason)
			wantError(t, err, tracking.ErrFailed)
			equal(t, "unknown if "+reason, errors.Is(err, tracking.ErrOutcomeUnknown), reason == jobrecord.ReasonLost)
		}
	})
}
