package track

import "context"

// StoreFull reports whether the store has reached its memory limit. It changes no data.
func (t *Tracker) StoreFull(ctx context.Context) (bool, error) {
	_, full, err := t.store.Headroom(ctx)
	return full, storeError(err)
}
