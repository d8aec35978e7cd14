package status

import (
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/ops/observe"
)

func TestTextForShellsAndPeople(t *testing.T) {
	t.Parallel()
	five := slices.Repeat([]queue{{ProcessStats: observe.ProcessStats{Process: "p"}}}, 5)
	for got, want := range map[string]string{
		command("run", "--process=it's $(id)"): `consumer run '--process=it'\''s $(id)'`,
		page("hosts", "q", "a&b #"):            "#/hosts?q=a%26b+%23",
		page("hosts"):                          "#/hosts",
		span(119 * time.Second):                "119 s",
		span(119 * time.Minute):                "119 min",
		span(47 * time.Hour):                   "47 h",
		span(48 * time.Hour):                   "2 days",
		processNames(five):                     "p, p, p and 2 more",
		processNames(five[:3]):                 "p, p, p",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestPauseNamesItsJobAndTimeButNoValueOfTheAnswer(t *testing.T) {
	t.Parallel()
	const pause = `held until 2026-01-02T03:04:05Z by job "order-7": `
	got := describeDetail(new(facts), breaker.Status{Cause: breaker.ByRetryAfter, JobID: "order-7", Detail: pause + `HTTP 429: quota of "acme" is used up`})
	if want := pause + "HTTP 429: quota of <*> is used up"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
