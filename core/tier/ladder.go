package tier

import (
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/units"
)

// Ladder is an immutable set of delay tiers. The zero Ladder is empty and places every job in
// the delay queue.
type Ladder struct {
	steps []time.Duration // strictly ascending
}

// NewLadder returns a Ladder of distinct steps, given in any order. Each must be a positive
// multiple of a millisecond, the resolution of due times.
func NewLadder(steps []time.Duration) (Ladder, error) {
	sorted := slices.Clone(steps)
	slices.Sort(sorted)
	for i, step := range sorted {
		switch {
		case step < time.Millisecond || step%time.Millisecond != 0:
			return Ladder{}, fmt.Errorf("delay tier %s must be a positive whole number of milliseconds", step)
		case i > 0 && step == sorted[i-1]:
			return Ladder{}, fmt.Errorf("delay tier %s is listed twice", units.FormatDuration(step))
		}
	}
	return Ladder{sorted}, nil
}

// Steps returns the tiers, shortest first.
func (l Ladder) Steps() []time.Duration { return slices.Clone(l.steps) }

// Place returns the largest tier that does not exceed the remaining delay, or 0 for the delay
// queue.
func (l Ladder) Place(left time.Duration) time.Duration {
	longer, exact := slices.BinarySearch(l.steps, left)
	switch {
	case exact:
		return left
	case longer == 0:
		return 0
	}
	return l.steps[longer-1]
}
