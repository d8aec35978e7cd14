package main

import (
	"errors"
	"fmt"
	"io"
	"sync"
)

// schedule tries a list of mutants and prints their verdicts.
type schedule struct {
	try      func(e edit, alone bool) (outcome, error)
	parallel int
	verbose  bool

	mu        sync.Mutex // guards the fields below
	out       io.Writer
	undecided []edit
	missed    int
}

// run tries the mutants in parallel, and then those without a verdict one at a time.
func (s *schedule) run(edits []edit) error {
	slots := make(chan struct{}, s.parallel)
	var wg sync.WaitGroup
	for _, e := range edits {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			s.tryAndReport(e, s.parallel == 1)
		})
	}
	wg.Wait()
	for _, e := range s.undecided {
		s.tryAndReport(e, true)
	}
	if s.missed > 0 {
		return fmt.Errorf("%d of %d mutants were not caught", s.missed, len(edits))
	}
	fmt.Fprintf(s.out, "all %d mutants were caught\n", len(edits))
	return nil
}

func (s *schedule) tryAndReport(e edit, alone bool) {
	got, err := s.try(e, alone)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, errNoVerdict) && !alone:
		s.undecided = append(s.undecided, e)
		fmt.Fprintf(s.out, "postponed      %s\n", e.bug)
	case err != nil:
		s.missed++
		fmt.Fprintf(s.out, "NOT CAUGHT     %s (%s): %v\n", e.bug, e.test, err)
	case got.ending == timedOut:
		fmt.Fprintf(s.out, "hangs  %5.1fs  %s\n", got.took.Seconds(), e.bug)
	default:
		fmt.Fprintf(s.out, "caught %5.1fs  %s\n", got.took.Seconds(), e.bug)
	}
	if s.verbose {
		fmt.Fprint(s.out, got.output, got.stacks)
	}
}
