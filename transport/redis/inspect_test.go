package redis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
)

func TestInspectCountsJobs(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d := w.driver(Options{})
	stats, err := d.Inspect(t.Context(), binding())
	if err != nil || *stats.Ready != 0 || *stats.Delayed != 0 || *stats.InFlight != 0 || *stats.Dead != 0 || stats.OldestSeconds != nil || stats.Lag != nil {
		t.Fatalf("%+v, %v", stats, err)
	}
	w.push(jobs(5)...)
	s, _ := w.open(quick)
	w.receive(s, 2)
	w.raw.ZAdd(t.Context(), w.keys.Delay, z(1e14, "x"))
	w.raw.LPush(t.Context(), w.keys.Dead, "a", "b")
	stats, err = d.Inspect(t.Context(), binding())
	if err != nil || *stats.Ready != 3 || *stats.Delayed != 1 || *stats.InFlight != 2 || *stats.Dead != 2 {
		t.Fatalf("%+v, %v", stats, err)
	}
	if age := time.Duration(*stats.OldestSeconds) * time.Second; age < time.Since(time.Unix(1720764000, 0))-time.Minute {
		t.Fatalf("oldest %s", age)
	}
	w.raw.RPush(t.Context(), w.keys.Ready, "no job")
	stats, err = d.Inspect(t.Context(), binding())
	if err != nil || stats.OldestSeconds != nil {
		t.Fatalf("%+v, %v", stats, err)
	}
	w.server.Kill()
	if _, err := d.Inspect(t.Context(), binding()); err == nil {
		t.Fatal("no error from a dead server")
	}
}

func TestInspectReportsWrongTypeOnAnEmptyQueue(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.Set(t.Context(), w.keys.Dead, "no list", 0)
	if stats, err := w.driver(Options{}).Inspect(t.Context(), binding()); err == nil {
		t.Fatalf("%d dead letters are counted in a text", *stats.Dead)
	}
}

func TestOldestCountsFromTheDueTime(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	due := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	w.push(strings.Replace(job("a"), `"meta":{}`, fmt.Sprintf(`"meta":{"dueAt":%d}`, due.UnixMilli()), 1))
	stats, err := w.driver(Options{}).Inspect(t.Context(), binding())
	if err != nil || *stats.OldestSeconds < 3600 || *stats.OldestSeconds > time.Since(due).Seconds() {
		t.Errorf("%+v, %v", stats, err)
	}
}

func TestDueJobsAreReadyWithoutAWorker(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	inSeconds, inMillis := time.Now().Add(-time.Hour).Unix(), time.Now().Add(-time.Minute).UnixMilli()
	w.raw.ZAdd(t.Context(), w.keys.Delay, z(float64(inSeconds), job("a")), z(float64(inMillis), job("b")), z(5e10, job("c")), z(1e14, job("d")))
	stats, err := w.driver(Options{}).Inspect(t.Context(), binding())
	if err != nil || *stats.Ready != 2 || *stats.Delayed != 2 || stats.OldestSeconds == nil {
		t.Fatalf("%+v, %v", stats, err)
	}
	if age := *stats.OldestSeconds; age < 3600 || age > time.Since(time.Unix(inSeconds, 0)).Seconds() {
		t.Errorf("the oldest has waited %v s", age)
	}

	// Users that were made before the counts needed ZCOUNT and ZRANGE still get the other figures.
	grant(t, w.raw, "operator", append(documentedACL(t, "operator"), "-zcount", "-zrange")...)
	w.url = as("operator", w.server)
	stats, err = w.driver(Options{}).Inspect(t.Context(), binding())
	if err != nil || *stats.Delayed != 4 {
		t.Errorf("%+v, %v", stats, err)
	}
}

func TestDueJobsOfOtherQueuesInASharedSetAreNotReady(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.ZAdd(t.Context(), "schedule", z(1e9, `{"jid":"1","queue":"mail"}`), z(1e9, `{"jid":"2","queue":"orders"}`))
	d := w.driver(Options{Keys: Keys{Ready: "queue:orders", Delay: "schedule"}})
	stats, err := d.Inspect(t.Context(), binding(func(b *core.Binding) { b.Content = core.ContentForeign }))
	if err != nil || *stats.Ready != 1 {
		t.Errorf("%+v, %v", stats, err)
	}
}
