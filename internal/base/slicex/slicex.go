// Package slicex has the operations on slices that package slices lacks.
package slicex

// Map converts each element. The result is never nil.
func Map[From, To any](all []From, convert func(From) To) []To {
	converted := make([]To, len(all))
	for i, element := range all {
		converted[i] = convert(element)
	}
	return converted
}

// Filter returns the elements that match in a new slice, or nil if there are none.
func Filter[T any](all []T, matches func(T) bool) (found []T) {
	for _, element := range all {
		if matches(element) {
			found = append(found, element)
		}
	}
	return found
}

// Find returns the first element that matches.
func Find[T any](all []T, matches func(T) bool) (found T, ok bool) {
	for _, element := range all {
		if matches(element) {
			return element, true
		}
	}
	return found, false
}

// Sum adds up a figure of each element.
func Sum[T any, N int | int64 | float64](all []T, figure func(T) N) (sum N) {
	for _, element := range all {
		sum += figure(element)
	}
	return sum
}
