package unique

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// retryInterval is the longest time between two tries to write pending changes.
	retryInterval = 10 * time.Second
	// maxPending bounds the changes that wait through an outage.
	maxPending = 20_000
)

// apply writes changes after those that are pending. Changes that the store misses become pending.
// If they are lost too, a key expires by itself or is freed early.
func (f *Feature) apply(ctx context.Context, changes ...change) error {
	err := f.pending.Flush(ctx)
	if err == nil && len(changes) > 0 {
		err = f.write(ctx, changes)
	}
	if err != nil {
		f.pending.Offer(changes...)
	}
	return err
}

// list is apply for new keys, which must not become pending. It tries the store even after an earlier failure.
func (f *Feature) list(ctx context.Context, changes ...change) error {
	shared, err := f.Stores.State()
	if err != nil {
		return err
	}
	return applyByProcess(ctx, storeOn(shared), changes)
}

func (f *Feature) write(ctx context.Context, changes []change) error {
	shared, err := f.Stores.State()
	if err != nil {
		return err
	}
	if !shared.Up(ctx) {
		return host.Errorf(core.ErrUnavailable, "the state store cannot list unique keys")
	}
	return applyByProcess(ctx, storeOn(shared), changes)
}

func applyByProcess(ctx context.Context, st store, changes []change) error {
	byProcess := map[string][]change{}
	for _, c := range changes {
		byProcess[c.process] = append(byProcess[c.process], c)
	}
	for process, own := range byProcess {
		if err := st.apply(ctx, process, own); err != nil {
			return err
		}
	}
	return nil
}

func removals(process string, claims []state.Claim, freed bool) (changes []change) {
	for _, claim := range claims {
		changes = append(changes, change{kind: changeRemove, process: process, claim: claim, freed: freed})
	}
	return changes
}
