package smallsort

import (
	"cmp"
	"slices"
	"testing"
)

func TestEqualValuesKeepTheirOrder(t *testing.T) {
	words := []string{"ccc", "b", "aa", "a"}
	Stable(words, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	if !slices.Equal(words, []string{"b", "a", "aa", "ccc"}) {
		t.Errorf("got %q", words)
	}
}
