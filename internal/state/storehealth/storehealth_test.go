package storehealth

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var errRefused = errors.New("refused")

func TestTheLatestCallDecidesWhetherAStoreIsDown(t *testing.T) {
	var status Status
	var down []bool
	for _, err := range []error{nil, errRefused, errRefused, nil, nil} {
		status.Observe(err, time.Now())
		down = append(down, status.Down())
	}
	if !slices.Equal(down, []bool{false, true, true, false, false}) {
		t.Errorf("down %v", down)
	}
}

func TestRetryEndsWithSuccessAProlongedOutageOrTheContext(t *testing.T) {
	for name, c := range map[string]struct {
		outage, timeout, wantWait time.Duration
		wantErr                   error
	}{
		"short outage": {outage: time.Second, timeout: time.Hour, wantWait: time.Second},
		"long outage":  {outage: time.Minute, timeout: time.Hour, wantWait: Patience, wantErr: errRefused},
		"timeout":      {outage: time.Minute, timeout: 250 * time.Millisecond, wantWait: 250 * time.Millisecond, wantErr: errRefused},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			var status Status
			start := time.Now()
			err := Retry(ctx, func() (err error) {
				if time.Since(start) < c.outage {
					err = errRefused
				}
				status.Observe(err, time.Now())
				return err
			}, status.Prolonged)
			if !errors.Is(err, c.wantErr) || time.Since(start) != c.wantWait {
				t.Errorf("%s: %v after %s, want %v after %s", name, err, time.Since(start), c.wantErr, c.wantWait)
			}
		})
	}
}
