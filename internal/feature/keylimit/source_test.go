package keylimit

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
)

// storedValues counts the reads of a Source.
type storedValues struct {
	values Values
	err    error
	reads  int
}

func (s *storedValues) read(context.Context) (Values, error) {
	s.reads++
	return maps.Clone(s.values), s.err
}

func TestANilSourceHasNoValues(t *testing.T) {
	var s *Source
	if err := s.Refresh(t.Context()); err != nil || len(*s.Known()) != 0 {
		t.Errorf("got %v and %v", *s.Known(), err)
	}
}

func TestASourceReadsOnlyAfterAChangeAndARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &storedValues{values: Values{"a": {Concurrency: 2}}}
		s := newSource(stored.read)
		expect := func(when string, reads, concurrency int) {
			t.Helper()
			testenv.Must(t, s.Refresh(t.Context()))
			if got := (*s.Known())["a"].Concurrency; stored.reads != reads || got != concurrency {
				t.Errorf("%s: concurrency %d after %d reads, want %d after %d", when, got, stored.reads, concurrency, reads)
			}
		}
		expect("at first", 1, 2)

		stored.values["a"] = Value{Concurrency: 3}
		s.isStale.Store(true)
		expect("during the rest", 1, 2)
		time.Sleep(readRest)
		expect("after the rest", 2, 3)
		time.Sleep(time.Hour)
		expect("without a change", 2, 3)

		before := s.Known()
		s.isStale.Store(true)
		expect("after a change of another process", 3, 3)
		if s.Known() != before {
			t.Error("equal values have another pointer")
		}
	})
}

func TestASourceRepeatsAFailedRead(t *testing.T) {
	stored := &storedValues{values: Values{"a": {Concurrency: 2}}, err: errors.New("down")}
	s := newSource(stored.read)
	if err := s.Refresh(t.Context()); !errors.Is(err, stored.err) || len(*s.Known()) != 0 {
		t.Errorf("during the outage, got %v and %v", *s.Known(), err)
	}
	stored.err = nil
	if err := s.Refresh(t.Context()); err != nil || !maps.Equal(*s.Known(), stored.values) {
		t.Errorf("after the outage, got %v and %v", *s.Known(), err)
	}
}

func TestAdmissionsShareTheFirstRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &storedValues{values: Values{"a": {Concurrency: 2}}}
		s := newSource(func(ctx context.Context) (Values, error) {
			time.Sleep(time.Minute)
			return stored.read(ctx)
		})
		go func() { _ = s.Refresh(t.Context()) }()
		synctest.Wait()
		hasty, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Refresh(hasty); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an admission that cannot wait got %v", err)
		}
		if err := s.Refresh(t.Context()); err != nil || stored.reads != 1 || !maps.Equal(*s.Known(), stored.values) {
			t.Errorf("got %v and %v after %d reads", *s.Known(), err, stored.reads)
		}
	})
}
