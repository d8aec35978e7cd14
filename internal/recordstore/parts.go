package recordstore

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// PartsAtOnce lets client and server work at the same time.
const PartsAtOnce = 2

// ModifyInParts helps a store to implement Backend.Modify. It calls modify for parts of up to size ids, with an editor
// whose calls do not overlap. New ids take one part at a time, so that their records are numbered in their order.
func ModifyInParts(ctx context.Context, ids []string, size int, likelyNew bool, edit Editor, modify func(context.Context, []string, Editor) error) error {
	if len(ids) <= size {
		return modify(ctx, ids, edit)
	}
	var editing sync.Mutex
	editAlone := func(ids []string, entries jobrecord.Source) []Change {
		editing.Lock()
		defer editing.Unlock()
		return edit(ids, entries)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(PartsAtOnce)
	if likelyNew {
		group.SetLimit(1)
	}
	for part := range slices.Chunk(ids, size) {
		group.Go(func() error { return modify(ctx, part, editAlone) })
	}
	return group.Wait()
}
