package track

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// This file keeps a request of the REST API to the processes of its server; see access.WithServed.

func isServed(ctx context.Context, r *jobrecord.Record) bool {
	return access.Serves(ctx, r.Process) || access.Serves(ctx, r.PublishedAs)
}

// servedIn is Entry.VisibleIn for the records that a request may see.
func servedIn(ctx context.Context, n *jobrecord.Entry, process string) []*jobrecord.Edit {
	return slices.DeleteFunc(n.VisibleIn(process), func(e *jobrecord.Edit) bool { return !isServed(ctx, &e.Record) })
}

// servedParts returns the processes to ask the store about in place of one, where "" stands for all.
func (qs *Queries) servedParts(ctx context.Context, process string) ([]string, error) {
	isLimited := access.Served(ctx) != nil
	if process != "" && !access.Serves(ctx, process) {
		return nil, nil
	}
	if process != "" || !isLimited {
		return []string{process}, nil
	}
	stored, err := qs.store.Processes(ctx)
	served := slices.DeleteFunc(slices.Clone(stored), func(name string) bool { return !access.Serves(ctx, name) })
	if len(served) == len(stored) {
		return []string{""}, err
	}
	return served, err
}

// scanServed merges the ranges of the served processes, so that the jobs of a busy neighbour shorten no page.
func (qs *Queries) scanServed(ctx context.Context, wanted recordstore.Range) ([]recordstore.Listed, error) {
	parts, err := qs.servedParts(ctx, wanted.Process)
	if err != nil {
		return nil, err
	}
	if len(parts) == 1 {
		wanted.Process = parts[0]
		return qs.store.Scan(ctx, wanted)
	}
	whole := wanted
	whole.Offset = 0
	whole.Limit += wanted.Offset
	var merged []recordstore.Listed
	for _, process := range parts {
		whole.Process = process
		found, err := qs.store.Scan(ctx, whole)
		if err != nil {
			return nil, err
		}
		merged = whole.First(append(merged, found...))
	}
	return merged[min(wanted.Offset, len(merged)):], nil
}

// countParts adds up the counts of processes.
func (qs *Queries) countParts(ctx context.Context, parts []string, jobType string) (map[tracking.State]int64, error) {
	total := map[tracking.State]int64{}
	for _, state := range tracking.States() {
		total[state] = 0
	}
	for _, process := range parts {
		counts, err := qs.store.counts(ctx, process, jobType)
		if err != nil {
			return nil, err
		}
		for state, n := range counts {
			total[state] += n
		}
	}
	return total, nil
}

// servedTypes returns the types that have a job in a served process.
func (qs *Queries) servedTypes(ctx context.Context, types []string) ([]string, error) {
	parts, err := qs.servedParts(ctx, "")
	if err != nil || slices.Contains(parts, "") {
		return types, err
	}
	served := []string{}
	for _, jobType := range types {
		counts, err := qs.countParts(ctx, parts, jobType)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(tracking.States(), func(state tracking.State) bool { return counts[state] > 0 }) {
			served = append(served, jobType)
		}
	}
	return served, nil
}
