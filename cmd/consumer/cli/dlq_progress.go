package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
)

// progress starts a bar over all dead letters.
func (d *dlq) progress(cmd *cobra.Command, label string) *progress {
	return d.program.startProgress(label, func() (int64, error) { return d.Count(cmd.Context()) })
}

// visited is a store that tells how many entries of it were visited.
type visited struct {
	deadletter.Store
	tell func(visited int)
}

// Visit visits the store.
func (v visited) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	n := 0
	return v.Store.Visit(ctx, func(page deadletter.Page) error {
		err := visit(page)
		n += len(page.Entries())
		v.tell(n)
		return err
	})
}
