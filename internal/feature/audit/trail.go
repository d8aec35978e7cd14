// Package audit records who has changed what, and which tokens were refused.
//
// An entry is logged at once and stored in the background, so the state store can neither delay an
// action nor make it fail. Frequent requests are summed up, and each kind of entry has its own
// bounded list, so neither traffic nor a flood of wrong tokens pushes out an operator's change.
package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	// closeTimeout limits how long a slow store delays the exit of a program.
	closeTimeout  = 2 * time.Second
	retryInterval = 5 * time.Second
	writeBatch    = 100
)

// Trail logs and stores entries. It is safe for concurrent use.
type Trail struct {
	log  *slog.Logger
	open opener
	// writer is not that of the stores, because a trail can begin before them, or have none.
	writer *writer.Writer
	// During an outage, each queue keeps as many entries as its list holds.
	queues map[list]*writer.Queue[Entry]
	sums   sums
}

// Attachment does no work until there is an entry.
func (t *Trail) Attachment() host.Attachment {
	return host.Attachment{Name: "audit", Changes: answerChange, Finish: func(ctx context.Context) error {
		t.Close(ctx)
		return nil
	}}
}

// New returns a trail in the state store of a program. stores is called for each use of the store.
// If it returns nil, or there is no state store, the entries stay in memory.
func New(log *slog.Logger, stores func() *host.Stores) *Trail {
	return newTrail(log, storeOf(stores))
}

func newTrail(log *slog.Logger, open opener) *Trail {
	t := &Trail{log: log, open: open, writer: writer.New(), queues: map[list]*writer.Queue[Entry]{}}
	policy := writer.Policy{MaxRetry: retryInterval, Failed: func(err error) { log.Warn("audit.not_stored", "error", host.Masked(err)) }}
	for _, to := range lists {
		t.queues[to] = writer.NewQueue(t.writer, policy, writer.Bounds{Pending: to.limit, Batch: writeBatch}, func(ctx context.Context, batch []Entry) error {
			st, _, err := open()
			if err != nil {
				return err
			}
			return st.write(ctx, to, batch)
		})
	}
	return t
}

func newID() string { return rand.Text() }

// record logs an entry and queues it for the store, where it replaces one with the same id.
func (t *Trail) record(e Entry) {
	e = e.cleaned()
	e.ID = cmp.Or(e.ID, newID())
	e.At = e.At.UTC()
	level := slog.LevelWarn
	if e.Outcome == OK || e.Outcome == Started {
		level = slog.LevelInfo
	}
	t.log.LogAttrs(context.Background(), level, "audit."+string(e.Kind), e.attrs()...)
	t.queues[listOf(e)].Offer(e)
}

// Close records the open sums, and waits briefly for the store.
func (t *Trail) Close(ctx context.Context) {
	t.recordSums()
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	_ = t.writer.Close(ctx) // The entries are in the log, and so is the failure.
}
