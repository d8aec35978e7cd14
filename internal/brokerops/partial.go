package brokerops

import "errors"

// PartialError is the error of a store that has taken only some jobs of a batch. If they stay at the broker,
// the next drain duplicates them.
type PartialError struct {
	// Stored has an element for each job of the batch.
	Stored []bool
	Err    error
}

func (e *PartialError) Error() string { return e.Err.Error() }
func (e *PartialError) Unwrap() error { return e.Err }

// StoredOf returns the elements of a batch that a transport.Drainer removes after its store has returned err.
func StoredOf[T any](batch []T, err error) (stored []T) {
	if err == nil {
		return batch
	}
	partial, isPartial := errors.AsType[*PartialError](err)
	for i, element := range batch {
		if isPartial && partial.Stored[i] {
			stored = append(stored, element)
		}
	}
	return stored
}
