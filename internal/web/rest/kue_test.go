package rest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestKueRangeSelectsInclusivePositions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		n, from, to := random.IntN(8), random.IntN(21)-10, random.IntN(21)-10
		jobType := []string{"to", "1..2", "a/b c", "desc", "100%", "邮件"}[random.IntN(6)]
		path := fmt.Sprintf("%s/active/%d%s%d", url.PathEscape(jobType), from, []string{"..", "/to/"}[random.IntN(2)], to)
		r, err := parseKueRange(path)
		if err != nil || r.jobType != jobType {
			t.Fatalf("%s: %+v, %v", path, r, err)
		}
		start, end := r.bounds(n)
		for i := range n {
			want := ((from >= 0 && i >= from) || (from < 0 && i-n >= from)) && (i <= to || (to < 0 && i-n <= to))
			if got := start <= i && i < end; got != want {
				t.Fatalf("%s among %d: position %d selected = %t", path, n, i, got)
			}
		}
	}
}

func FuzzKueRange(f *testing.F) {
	for _, seed := range []string{"0..-1", "a/failed/1/to/2/desc", "%zz/active/0..1", "99999999999..1", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, path string) {
		r, err := parseKueRange(path)
		if start, end := r.bounds(5); start < 0 || end < start || end > 5 || (err != nil && statusOf(err) != http.StatusBadRequest) {
			t.Errorf("bounds %d:%d, error %v", start, end, err)
		}
	})
}

func FuzzKueJobsBecomeValidEnvelopes(f *testing.F) {
	for _, seed := range []string{`{"type":"t","options":{"backoff":true,"priority":-5}}`, `[{"type":"t","backoff":{"delay":1}},null]`, `[`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body string) {
		requests, _, _ := readKueJobs(strings.NewReader(body))
		for _, request := range requests {
			if job, err := request.newJob("").job(); err == nil {
				if _, err := core.Decode(job.Append(nil)); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

func TestExponentialBackoffHasKuesDelays(t *testing.T) {
	requests, _, _ := readKueJobs(strings.NewReader(`{"type":"t","options":{"backoff":{"type":"exponential","delay":1000}}}`))
	job, err := requests[0].newJob("").job()
	if err != nil {
		t.Fatal(err)
	}
	for i, wantMS := range []int64{500, 1500, 3500} {
		if got := core.DefaultRetryPolicy().Delay(i+1, job.Meta.Backoff(), 0); got.Milliseconds() != wantMS {
			t.Errorf("retry %d waits %s, want %d ms", i+1, got, wantMS)
		}
	}
}
