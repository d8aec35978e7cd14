package sim

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// DeadLetters is a dead-letter store with a single page. Its zero value is empty.
type DeadLetters struct {
	mu      sync.Mutex
	entries []*deadletter.Entry
}

// Count implements deadletter.Store.
func (d *DeadLetters) Count(context.Context) (int64, error) { return int64(len(d.Entries())), nil }

// Visit implements deadletter.Store.
func (d *DeadLetters) Visit(_ context.Context, visit func(deadletter.Page) error) error {
	if err := visit(d); !errors.Is(err, deadletter.ErrEnough) {
		return err
	}
	return nil
}

// Entries implements deadletter.Page.
func (d *DeadLetters) Entries() []*deadletter.Entry {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.entries)
}

// Remove implements deadletter.Page.
func (d *DeadLetters) Remove(_ context.Context, entries []*deadletter.Entry) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := len(d.entries)
	d.entries = slices.DeleteFunc(d.entries, func(e *deadletter.Entry) bool { return slices.Contains(entries, e) })
	return before - len(d.entries), nil
}

// Store adds records. It never fails.
func (d *DeadLetters) Store(_ context.Context, records []*core.DeadRecord) []error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, record := range records {
		d.entries = append(d.entries, deadletter.Read(deadletter.Append(nil, record)))
	}
	return nil
}
