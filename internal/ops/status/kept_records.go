package status

import (
	"context"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
)

// keptRecords finds the finished messages that a broker keeps for longer than it should.
func keptRecords(ctx context.Context, f *facts) (problems []Problem, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var checking sync.WaitGroup
	found := make([][]transport.Finding, len(f.config.Processes))
	for i, process := range f.config.Processes {
		if !process.Traits.BacklogPerProcess || !f.covers(process) {
			continue
		}
		// Another check reports a broker that does not answer.
		driver, _ := f.deps.Connections.CurrentDriver(process.Transport)
		if trimmer, trims := driver.(brokerops.Trimmer); trims {
			checking.Go(func() { found[i], _ = trimmer.CheckTrimming(ctx, f.deps.Binding(process)) })
		}
	}
	checking.Wait()
	for i, process := range f.config.Processes {
		for _, finding := range found[i] {
			if slices.ContainsFunc(problems, func(other Problem) bool { return other.Message == finding.Message }) {
				continue
			}
			problems = append(problems, Problem{
				Severity: Warning, Subject: process.Name, Processes: []string{process.Name}, Message: finding.Message, Remedy: finding.Fix,
				Page: page("processes"), Command: command("doctor"), key: process.Name + ":" + finding.Message,
			})
		}
	}
	return problems, nil
}
