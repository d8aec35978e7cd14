// Package smallsort sorts where the size of the program matters more than speed. slices.SortFunc adds
// about 45 kB to a program for each struct type that it sorts.
package smallsort

import "sort"

// Stable is slices.SortStableFunc.
func Stable[T any](values []T, compare func(a, b T) int) {
	sort.SliceStable(values, func(i, j int) bool { return compare(values[i], values[j]) < 0 })
}
