package inserts

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnOutageIsLoggedOnceAndDelaysOnlyItsSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := newRetries(slog.New(slog.NewTextHandler(&log, nil)))
		calls := map[string]int{}
		try := func(process string, result error) {
			r.try(t.Context(), subject{process: process}, func(context.Context) error {
				calls[process]++
				return result
			})
		}
		errDown := errors.New("the store is down")
		const rounds = 600
		for range rounds {
			try("failing", errDown)
			try("working", nil)
			time.Sleep(time.Minute / rounds)
		}
		// The pauses are 0.2, 0.4, 0.8, 1.6 and 3.2 seconds, and then 5.
		if calls["failing"] != 16 || calls["working"] != rounds {
			t.Errorf("the calls of one minute are %v", calls)
		}
		time.Sleep(maxRetryDelay)
		try("failing", nil)
		try("failing", errDown)
		if n := strings.Count(log.String(), errDown.Error()); n != 2 {
			t.Errorf("two outages are logged %d times", n)
		}
	})
}

func TestAShutdownIsNoOutage(t *testing.T) {
	var log strings.Builder
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	newRetries(slog.New(slog.NewTextHandler(&log, nil))).try(ctx, subject{}, context.Context.Err)
	if log.Len() > 0 {
		t.Errorf("the log has %s", log.String())
	}
}
