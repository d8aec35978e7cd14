package warn_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/base/warn"
)

// logOf returns the lines that play writes on the virtual clock, without their times.
func logOf(t *testing.T, play func(*warn.Outage, *slog.Logger)) string {
	var lines strings.Builder
	shorten := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	synctest.Test(t, func(*testing.T) {
		play(new(warn.Outage), slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{ReplaceAttr: shorten})))
	})
	return lines.String()
}

func TestAnOutageLogsItsBeginningACountEachMinuteAndItsEnd(t *testing.T) {
	got := logOf(t, func(outage *warn.Outage, log *slog.Logger) {
		outage.Ended(log).Info("up")
		for range 150 {
			outage.Failed(log).Error("down")
			time.Sleep(time.Second)
		}
		outage.Ended(log).Info("up")
		outage.Ended(log).Info("up")
	})
	const want = `level=INFO msg=down
level=ERROR msg=down count=6 duration_ms=5000
level=ERROR msg=down count=66 duration_ms=65000
level=ERROR msg=down count=126 duration_ms=125000
level=INFO msg=up count=150 duration_ms=150000
`
	if got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestShortInterruptionsAreNoWarnings(t *testing.T) {
	got := logOf(t, func(outage *warn.Outage, log *slog.Logger) {
		outage.Ended(log).Info("up")
		for range 2 {
			outage.Failed(log).Warn("down")
			time.Sleep(time.Second)
			outage.Failed(log).Warn("down")
			outage.Ended(log).Info("up")
			time.Sleep(10 * time.Second)
		}
	})
	if want := strings.Repeat("level=INFO msg=down\nlevel=INFO msg=up count=2 duration_ms=1000\n", 2); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestAnOutageLogsEachOfItsFirstCausesOnce(t *testing.T) {
	got := logOf(t, func(outage *warn.Outage, log *slog.Logger) {
		for _, text := range []string{"fetch: EOF", "settle: EOF", "fetch: WRONGPASS", "fetch: EOF"} {
			outage.FailedWith(text, log).Warn(text)
		}
		for i := range 50 {
			outage.FailedWith(fmt.Sprint("job ", i), log).Warn("varies")
		}
	})
	const want = `level=WARN msg="fetch: EOF"
level=WARN msg="fetch: WRONGPASS" count=3 duration_ms=0
level=WARN msg=varies count=5 duration_ms=0
`
	if got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestAServerThatComesAndGoesLogsAFewWarnings(t *testing.T) {
	got := logOf(t, func(outage *warn.Outage, log *slog.Logger) {
		for range 120 {
			outage.Ended(log).Info("up")
			outage.Failed(log).Warn("down")
			time.Sleep(time.Second)
		}
	})
	if strings.Count(got, "WARN") != 4 || strings.Count(got, "down") != 7 || strings.Count(got, "up") != 7 {
		t.Errorf("got\n%s", got)
	}
}

func TestAFailureLongAfterTheLastOneBeginsAnotherOutage(t *testing.T) {
	got := logOf(t, func(outage *warn.Outage, log *slog.Logger) {
		outage.Failed(log).Warn("down")
		time.Sleep(time.Hour)
		outage.Failed(log).Warn("down")
	})
	if got != strings.Repeat("level=WARN msg=down\n", 2) {
		t.Errorf("got\n%s", got)
	}
}
