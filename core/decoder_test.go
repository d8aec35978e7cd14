package core

import (
	"context"
	"strings"
	"testing"
	"time"
)

type lazyID string

func (id lazyID) JobID() string { return string(id) }

func TestJobWithoutAnIDOrAnAttemptLimitGetsThem(t *testing.T) {
	rules := []RetryRule{{Pattern: "row", Policy: RetryPolicy{MaxAttempts: 9}}}
	withParts(t, EngineConfig{Retry: RetryPolicy{MaxAttempts: 2}, RetryTypes: rules}, func(r *partsRig) {
		for want, adjust := range map[string]func(*Delivery){
			"message": func(d *Delivery) { d.ID, d.Native = "message", lazyID("lazy") },
			"lazy":    func(d *Delivery) { d.Native = lazyID("lazy") },
			DeriveID("q", []byte(`{"jobType":"plain","payload":{}}`)): func(*Delivery) {},
		} {
			got := r.receive("plain", adjust).job.ID
			if got != want {
				r.t.Errorf("id %q, want %q", got, want)
			}
		}
		for jobType, want := range map[string]int{"plain": 2, "row": 9} {
			got := r.receive(jobType).job.MaxAttempts
			if got != want {
				r.t.Errorf("a %s job has %d attempts, want %d", jobType, got, want)
			}
		}
	})
}

func TestPayloadAsBytesIsACopyOfItsText(t *testing.T) {
	t.Parallel()
	raw := []byte(`{"a":1}`)
	var payload []byte
	if err := unmarshalPayload(raw, &payload); err != nil {
		t.Fatal(err)
	}
	raw[0] = 'x'
	if string(payload) != `{"a":1}` {
		t.Errorf("got %s", payload)
	}
}

func TestEmptyPayloadFitsASliceButOtherObjectsDoNot(t *testing.T) {
	t.Parallel()
	var payload []int
	if err := unmarshalPayload([]byte(`{}`), &payload); err != nil {
		t.Error(err)
	}
	err := unmarshalPayload([]byte(`{"a":1}`), &payload)
	if err == nil || err.Error() != "payload is of JSON type object, which does not fit []int" {
		t.Errorf("got %v", err)
	}
}

func TestBackoffOfAnotherTypeOrFormula(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]RetryType{
		`{"type":"exponential","delay":10,"formula":"kue"}`: retryKue,
		`{"type":"exponential","delay":10}`:                 RetryExponential,
		`["type","fixed","delay",10]`:                       "",
		`true`:                                              "",
	} {
		var got RetryType
		backoff := readBackoff([]byte(text))
		if backoff != nil {
			got = backoff.Type
		}
		if got != want {
			t.Errorf("%s: type %q, want %q", text, got, want)
		}
	}
}

func TestDelayQueueJobHasNoDueTimeAndAlwaysAPayload(t *testing.T) {
	t.Parallel()
	job := &Job{Type: "t", Format: FormatDelayQueue}
	text := string(job.dueAfter(time.Minute).Append(nil))
	if strings.Contains(text, "dueAt") || !strings.Contains(text, `"payload":{}`) {
		t.Errorf("got %s", text)
	}
}

func TestJobInItsOwnFormatIsNotConverted(t *testing.T) {
	t.Parallel()
	for format, job := range map[Format]*Job{FormatJob: {}, FormatDelayQueue: {Format: FormatDelayQueue}} {
		if job.As(format) != job {
			t.Errorf("a job of format %s was copied", format)
		}
	}
}

func TestDecodeAnyPrefersTheJobFormat(t *testing.T) {
	t.Parallel()
	job, err := DecodeAny([]byte(`{"jobType":"job","topic":"topic","payload":{}}`))
	if err != nil || job.Type != "job" {
		t.Errorf("got %+v, %v", job, err)
	}
}

func TestEmptyPublishReachesNoInterceptor(t *testing.T) {
	t.Parallel()
	p := &Publisher{publish: func(context.Context, []Outgoing) []error { return []error{ErrNotSent} }}
	if p.PublishBatch(t.Context(), nil) != nil {
		t.Error("the interceptor was called")
	}
}

func TestSplitOfNilIsNilAndAJobOfATestHasAContext(t *testing.T) {
	t.Parallel()
	if Split(nil) != nil || (BulkJob[int]{}).Context() != context.Background() {
		t.Error("got an error, or another context")
	}
}

func TestUnsettledErrorShortensALongList(t *testing.T) {
	t.Parallel()
	err := &UnsettledError{IDs: strings.Split(strings.Repeat("id ", 24)+"last", " ")}
	if !strings.Contains(err.Error(), "id and 5 more") || strings.Contains(err.Error(), "last") {
		t.Errorf("got %v", err)
	}
}
