package workflow

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

// unattendedAfter is how long no host may have reconciled the workflows before all count as stalled.
const unattendedAfter = 30 * time.Second

// isUnattended is false for a workflow that only waits for signals, which needs no host yet.
func isUnattended(h *model.Header) bool {
	isParked := h.Counts.Awaiting > 0 && h.Counts.Queued+h.Counts.Running == 0
	return h.State == model.Running && !isParked && h.Now.Sub(h.ReconciledAt) > unattendedAfter && h.Now.Sub(h.CreatedAt) > unattendedAfter
}

// explainStalls sets Status.Stalled. Hosts mark a workflow that waits for a process without a
// worker. Without any host nothing does, and the reader has to notice.
func (r *Reader) explainStalls(ctx context.Context, headers ...*model.Header) {
	noHost := slices.ContainsFunc(headers, isUnattended)
	if noHost {
		workers, _ := r.Fleet.ReadWorkers(ctx) // A host that has just started may not have reconciled yet.
		noHost = len(workers) == 0
	}
	for _, h := range headers {
		switch {
		case noHost && isUnattended(h):
			h.Stalled = "no host is running"
			h.StalledProcess = ""
		case h.StalledProcess != "":
			h.Stalled = "no live host runs process " + h.StalledProcess
		}
	}
}

func (r *Reader) stalls(ctx context.Context) []host.Stall {
	all, _ := r.Stalls(ctx) // the checks of the store report an error
	return all
}

// Stalls reports the processes that workflows are stalled on.
func (r *Reader) Stalls(ctx context.Context) (all []host.Stall, err error) {
	st, err := r.open()
	if err != nil {
		return nil, err
	}
	page, err := r.list(ctx, st.Quietly(), model.Listing{Stalled: true, Limit: maxPage})
	byProcess := map[string]int{}
	for _, status := range page.Workflows {
		byProcess[status.StalledProcess]++
	}
	for _, process := range slices.Sorted(maps.Keys(byProcess)) {
		subject := fmt.Sprintf("%d workflows are", byProcess[process])
		if page.Next != "" {
			subject = "at least " + subject
		} else if byProcess[process] == 1 {
			subject = "1 workflow is"
		}
		cause := "no live host runs process " + process
		if process == "" {
			cause = "no host is running"
		}
		all = append(all, host.Stall{Process: process, Message: subject + " stalled, because " + cause})
	}
	return all, err
}
