package redis

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

func TestOOMIsTransientAndNamesTheFix(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d := w.driver(Options{})
	port, err := d.OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	if err := w.raw.ConfigSet(t.Context(), "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	errs := port.Publish(t.Context(), []core.Message{{Body: []byte("a")}})
	if errs == nil || setuperr.Is(errs[0]) || !strings.HasSuffix(errs[0].Error(), "; raise its maxmemory, or delete keys") {
		t.Errorf("a full memory: %v", errs)
	}
	letters, err := d.deadLettersOf(binding(), nil)
	if err != nil {
		t.Fatal(err)
	}
	storeErrs := letters.Store(t.Context(), []*core.DeadRecord{{Raw: []byte("a"), Reason: jobrun.ReasonMalformed}})
	if storeErrs == nil || setuperr.Is(storeErrs[0]) || !strings.HasSuffix(storeErrs[0].Error(), "; raise its maxmemory, or delete keys") {
		t.Errorf("a full memory for dead letters: %v", storeErrs)
	}
	if errors.Is(errs[0], core.ErrTooLarge) {
		t.Error("OOM was reported as an oversized job")
	}
}

func TestPurgeWorksAboveMaxmemory(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.pushDead(w.keys.Dead, job("a"), job("b"), job("c"))
	store, err := w.driver(Options{}).OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	if err := w.raw.ConfigSet(t.Context(), "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	purged, err := deadops.Purge(t.Context(), store, deadletter.Filter{}, deadops.PurgeOptions{})
	if err != nil || purged != 3 || len(w.list(w.keys.Dead)) != 0 {
		t.Errorf("purged %d of 3, %d are left: %v", purged, len(w.list(w.keys.Dead)), err)
	}
}

func TestErrorsKeepThePasswordOut(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.url = "redis://user:canary@" + w.server.Addr
	w.server.Kill()
	d := w.driver(Options{})
	var log strings.Builder
	var mu sync.Mutex
	b := binding(func(b *core.Binding) { b.Logger = slog.New(slog.NewTextHandler(lockedWriter{&mu, &log}, nil)) })
	_, err := d.OpenSource(t.Context(), b, &recorder{})
	_, inspectErr := d.Inspect(t.Context(), b)
	for _, text := range []string{fmt.Sprint(err), fmt.Sprint(inspectErr), log.String()} {
		if strings.Contains(text, "canary") {
			t.Errorf("it says %s", text)
		}
	}
	if !contains(fmt.Sprint(err), w.server.Addr) {
		t.Errorf("it does not say where: %v", err)
	}
}

// A signal during startup cancels calls in this way.
func TestCancellationIsNotReportedAsAnOutage(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	ended, end := context.WithCancel(t.Context())
	end()
	_, err := w.driver(Options{}).Inspect(ended, binding())
	if !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "cannot be reached") {
		t.Errorf("it says: %v", err)
	}
}

type lockedWriter struct {
	mu *sync.Mutex
	io.Writer
}

func (l lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Writer.Write(p)
}
