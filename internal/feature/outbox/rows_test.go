package outbox

import (
	"math"
	"strings"
	"testing"
	"time"
)

func decodedRow(t *testing.T, id, created int64, body string) *row {
	t.Helper()
	r := &row{id: id, created: created, body: []byte(body)}
	if err := r.decode(0); err != nil {
		t.Fatal(err)
	}
	if err := r.setPublishID("orders"); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestOnlyTheSameRowIsTheSameJobAndPublish(t *testing.T) {
	const body = `{"jobType":"t"}`
	first := decodedRow(t, 1, 100, body).out.Job
	for name, c := range map[string]struct {
		id, created int64
		same        bool
	}{"relayed again": {1, 100, true}, "next row": {2, 100, false}, "sequence was reset": {1, 200, false}} {
		job := decodedRow(t, c.id, c.created, body).out.Job
		samePublish := job.Meta.String(publishIDMember) == first.Meta.String(publishIDMember)
		if (job.ID == first.ID) != c.same || samePublish != c.same {
			t.Errorf("%s: %s follows %s", name, job.Append(nil), first.Append(nil))
		}
	}
}

func TestRowKeepsItsOwnIDs(t *testing.T) {
	job := decodedRow(t, 1, 100, `{"jobId":"j","jobType":"t","meta":{"publishId":"p"}}`).out.Job
	if job.ID != "j" || job.Meta.String(publishIDMember) != "p" {
		t.Errorf("got %s", job.Append(nil))
	}
}

func TestDelayCountsFromTheRowsCreation(t *testing.T) {
	for delayMs, want := range map[int64]time.Duration{0: 0, 500: 0, 2500: 1500 * time.Millisecond} {
		r := &row{body: []byte(`{"jobType":"t"}`), age: time.Second}
		err := r.decode(delayMs)
		if err != nil || r.out.Delay != want {
			t.Errorf("delay_ms %d: got %v, %v", delayMs, r.out.Delay, err)
		}
	}
	for _, delayMs := range []int64{-1, math.MaxInt64} {
		err := (&row{body: []byte(`{"jobType":"t"}`)}).decode(delayMs)
		if err == nil || !strings.Contains(err.Error(), "out of range") {
			t.Errorf("delay_ms %d: got %v", delayMs, err)
		}
	}
}
