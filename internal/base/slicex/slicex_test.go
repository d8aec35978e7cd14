package slicex_test

import (
	"slices"
	"strconv"
	"testing"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

func isEven(n int) bool { return n%2 == 0 }

func TestResultsKeepTheOrder(t *testing.T) {
	t.Parallel()
	numbers := []int{1, 4, 3, 2}
	if got := slicex.Map(numbers, strconv.Itoa); !slices.Equal(got, []string{"1", "4", "3", "2"}) {
		t.Errorf("Map: %q", got)
	}
	if got := slicex.Filter(numbers, isEven); !slices.Equal(got, []int{4, 2}) {
		t.Errorf("Filter: %v", got)
	}
	if got, ok := slicex.Find(numbers, isEven); !ok || got != 4 {
		t.Errorf("Find: %v, %v", got, ok)
	}
	if got := slicex.Sum(numbers, func(n int) int { return n * n }); got != 30 {
		t.Errorf("Sum: %v", got)
	}
}

// JSON and SQL tell nil from an empty slice.
func TestEmptyResults(t *testing.T) {
	t.Parallel()
	if slicex.Map(nil, strconv.Itoa) == nil || slicex.Filter([]int{1}, isEven) != nil {
		t.Error("Map must return an empty slice, and Filter nil")
	}
	if got, ok := slicex.Find([]int{1}, isEven); ok || got != 0 {
		t.Errorf("Find: %v, %v", got, ok)
	}
}
