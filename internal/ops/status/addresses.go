package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/host"
)

// previousAddresses finds the jobs that wait at a previous address of their process.
func previousAddresses(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var checking sync.WaitGroup
	found := make([][]Problem, len(f.config.Processes))
	errs := make([]error, len(found))
	for i, process := range f.config.Processes {
		if len(f.onlyProcesses) == 0 || f.covers(process) {
			checking.Go(func() { found[i], errs[i] = jobsLeftBehind(ctx, f.deps.Addresses, process) })
		}
	}
	checking.Wait()
	if f.stateStore().down != nil {
		return nil, errStateDown
	}
	for _, problem := range slices.Concat(found...) {
		if !slices.ContainsFunc(problems, func(other Problem) bool { return other.key == problem.key }) {
			problems = append(problems, problem)
		}
	}
	return problems, cmp.Or(errs...)
}

func jobsLeftBehind(ctx context.Context, book *addresses.Book, process *config.Process) (problems []Problem, _ error) {
	all, err := book.Previous(ctx, process)
	for _, old := range all {
		if old.IsServed {
			continue
		}
		problem := describePrevious(ctx, process.Name, old)
		if problem.Message == "" {
			continue
		}
		problem.Severity = Warning
		problem.Subject = process.Name
		problem.Processes = []string{process.Name}
		problem.Page = page("processes")
		problem.Command = command("move", "--process="+process.Name)
		problem.key = process.Name + ":" + old.Address.String()
		problems = append(problems, problem)
	}
	problems = append(problems, splitSubscribers(ctx, book, process)...)
	return problems, err
}

// splitSubscribers finds the fan-outs that the config has ended.
func splitSubscribers(ctx context.Context, book *addresses.Book, process *config.Process) (problems []Problem) {
	for _, split := range book.FindSplits(ctx, process) {
		if split.WereSubscribers && !split.IsAccepted() {
			pair := distinct([]string{process.Name, split.Peer.Name})
			problems = append(problems, Problem{
				Severity: Warning, Subject: process.Name, Processes: pair,
				Message: split.Message(), Remedy: split.Remedy(),
				Page: page("processes"), Command: command("doctor"), key: strings.Join(pair, ":") + ":split",
			})
		}
	}
	return problems
}

// describePrevious returns no message for an address that needs nobody.
func describePrevious(ctx context.Context, process string, old addresses.Previous) Problem {
	giveUp := ", or give them up with " + command("move", "--process="+process, "--abandon")
	if old.Unreachable != nil {
		return Problem{
			Message: host.Masked(old.Unreachable), Remedy: "put that transport back into the config and move the jobs" + giveUp,
			brief: "jobs of process " + process + " may wait at a previous address that cannot be reached",
		}
	}
	if old.Queue == nil {
		return Problem{}
	}
	counts, err := old.Count(ctx)
	switch {
	case err != nil && !old.WasEmpty():
		return Problem{
			Message: fmt.Sprintf("jobs of process %s may wait in %s, which cannot be read: %s", process, old.Address.Describe(), describe(err)),
			Remedy:  "restore that broker and move the jobs" + giveUp,
			brief:   "jobs of process " + process + " may wait at a previous address that cannot be read",
		}
	case err != nil, counts.Waiting+counts.Dead == 0:
		return Problem{}
	}
	jobs := count(counts.Waiting, "waiting job", "waiting jobs") + " and " + count(counts.Dead, "dead letter", "dead letters")
	if !old.HasHadHost() {
		return Problem{
			Message: fmt.Sprintf("process %s has %s in %s, which a producer uses and no host has read", process, jobs, old.Address.Describe()),
			Remedy:  "give that producer the config of the hosts, in Go with consumer.LoadClient, and move the jobs" + giveUp,
		}
	}
	remedy := "point every producer at the new address and move the jobs" + giveUp
	if old.GetsCopies && counts.Waiting > 0 {
		remedy = addresses.CopiesRemedy
	}
	message := fmt.Sprintf("process %s has %s at its previous address, %s", process, jobs, old.Address.Describe())
	doubtful, _ := old.Doubtful(ctx) // A move checks again.
	if doubtful > 0 {
		message += fmt.Sprintf("; %d of the jobs may have run already, because Kafka may have expired their offsets", doubtful)
		remedy = "move with --yes if they may run again" + giveUp
	}
	return Problem{Message: message, Remedy: remedy}
}

// isPreviousAddress reports whether previousAddresses covers a queue.
func (f *facts) isPreviousAddress(ctx context.Context, transportName, queueName string) bool {
	return slices.ContainsFunc(f.config.Processes, func(process *config.Process) bool {
		queues, _ := f.deps.Queues.WithPrevious(ctx, process.Name) // That check reports an error.
		return slices.ContainsFunc(queues[min(1, len(queues)):], func(old *config.Process) bool {
			return old.Transport == transportName && old.Queue == queueName
		})
	})
}
