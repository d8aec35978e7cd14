package redis

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
)

// recordsFixture is a queue whose jobs have the records of the NestJS module.
type recordsFixture struct {
	*fixture
	d *Driver
}

func newRecordsFixture(t *testing.T) recordsFixture {
	t.Parallel()
	w := newFixture(t)
	return recordsFixture{w, w.driver(Options{Records: true})}
}

func (w recordsFixture) job(id string) *core.Job {
	w.Helper()
	body := strings.Replace(job(id), `"meta":{}`, `"meta":{"bullQueue":"`+queue+`"}`, 1)
	decoded, err := core.Decode([]byte(body))
	testenv.Must(w.T, err)
	return decoded
}

func (w recordsFixture) publishUrgent(b core.Binding, id string) {
	w.Helper()
	port, err := w.d.OpenPublisher(w.Context(), b)
	testenv.Must(w.T, err)
	testenv.Must(w.T, errors.Join(port.Publish(w.Context(), []core.Message{{Body: w.job(id).Append(nil), Priority: core.PriorityHigh}})...))
}

func (w recordsFixture) wantField(id, field, want string) {
	w.Helper()
	got := w.raw.HGet(w.Context(), "dq:job:{"+queue+"}:"+id, field).Val()
	if got != want {
		w.Errorf("the %s of %s is %q, want %q", field, id, got, want)
	}
}

func TestARecordHasAPriorityOnlyOnAQueueWithLevels(t *testing.T) {
	w := newRecordsFixture(t)
	w.publishUrgent(binding(), "a")
	w.publishUrgent(binding(func(b *core.Binding) { b.Priority = core.PriorityLevels }), "b")
	w.wantField("a", "level", "normal")
	w.wantField("b", "level", "high")
}

func TestCancelledAndDeletedJobsLeaveNoRecord(t *testing.T) {
	w := newRecordsFixture(t)
	ids := []string{"cancelled", "kept", "deleted"}
	for _, id := range ids {
		w.publishUrgent(binding(), id)
	}
	testenv.Must(w.T, w.d.CancelRecords(w.Context(), binding(), []*core.Job{w.job("cancelled")}))
	testenv.Must(w.T, w.d.DeleteRecords(w.Context(), binding(), []*core.Job{w.job("deleted")}))
	left, err := w.d.RecordedJobs(w.Context(), binding(), ids)
	testenv.Must(w.T, err)
	if len(left) != 1 || left[0].ID != "kept" {
		t.Errorf("the records describe %+v, want only kept", left)
	}
}

func TestAMovedDeadLetterGetsAFailedRecord(t *testing.T) {
	w := newRecordsFixture(t)
	letters, err := w.d.deadLettersOf(binding(), nil)
	testenv.Must(w.T, err)
	testenv.Must(w.T, errors.Join(letters.Store(w.Context(), []*core.DeadRecord{
		{Raw: []byte("not a job"), Error: "unreadable", At: time.Now()},
		{Job: w.job("a"), Error: "declined", At: time.Now()},
	})...))
	w.wantField("a", "state", "failed")
	w.wantField("a", "failedReason", `"declined"`)
}
