package outbox

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/tracking"
)

func newWritten() *written { return &written{jobs: map[address]writtenJob{}} }

// rememberOne returns the job that is inserted for an envelope.
func rememberOne(t *testing.T, w *written, envelope string) *core.Job {
	t.Helper()
	job, err := core.Decode([]byte(envelope))
	if err != nil {
		t.Fatal(err)
	}
	before := string(job.Append(nil))
	inserted := w.remember("orders", []core.Outgoing{{Job: job}})[0].Job
	if got := string(job.Append(nil)); got != before {
		t.Errorf("the caller's job became %s", got)
	}
	return inserted
}

func recordOf(id, publishID string) tracking.Job {
	return tracking.Job{Process: "orders", ID: id, Meta: []byte(`{"publishId":"` + publishID + `"}`)}
}

func TestWrittenJobHidesOnlyEarlierRecords(t *testing.T) {
	w := newWritten()
	own := rememberOne(t, w, `{"jobId":"j","jobType":"t"}`).Meta.String(publishIDMember)
	if own == "" || !w.hasLater(recordOf("j", "earlier")) {
		t.Fatalf("publish %q does not hide an earlier record", own)
	}
	if w.hasLater(recordOf("other", "earlier")) || w.hasLater(recordOf("j", own)) {
		t.Error("it hides another job's record or its own")
	}
	if w.hasLater(recordOf("j", "newer")) {
		t.Error("it hides a record that follows its own")
	}
}

func TestWrittenJobKeepsItsPublishID(t *testing.T) {
	job := rememberOne(t, newWritten(), `{"jobId":"j","jobType":"t","meta":{"publishId":"p"}}`)
	if got := job.Meta.String(publishIDMember); got != "p" {
		t.Errorf("got %q", got)
	}
}

func TestJobThatMayNeverArriveStopsHidingRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWritten()
		rememberOne(t, w, `{"jobId":"unique","jobType":"t","meta":{"uniqueKey":"k"}}`)
		if w.hasLater(recordOf("unique", "earlier")) {
			t.Error("a possible duplicate hides a record")
		}
		rememberOne(t, w, `{"jobId":"rolled-back","jobType":"t"}`)
		time.Sleep(writtenKept + time.Second)
		if w.hasLater(recordOf("rolled-back", "earlier")) {
			t.Error("an old job hides a record")
		}
	})
}

func TestWrittenJobsAreBoundedAndTheNewestStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWritten()
		for i := range 2 * maxWritten {
			w.remember("orders", []core.Outgoing{{Job: &core.Job{ID: strconv.Itoa(i), Type: "t"}}})
			time.Sleep(time.Microsecond)
			if len(w.jobs) > maxWritten || len(w.jobs) < min(i, maxWritten/3) {
				t.Fatalf("%d of %d jobs are kept", len(w.jobs), i+1)
			}
		}
	})
}
