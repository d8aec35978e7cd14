package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
)

// minBlock is the shortest time without a finished job that is a problem.
const minBlock = 30 * time.Second

// block describes a process whose slots are all held by jobs that take unusually long.
type block struct {
	process string
	jobType string
	length  time.Duration
	// hosts counts the live hosts of the process, and blockedHosts those on which it is blocked.
	hosts        int
	blockedHosts int
}

func readBlocks(ctx context.Context, f *facts) (blocks []block, _ error) {
	overview, err := f.hosts()
	hosts := map[string]int{}
	limits := map[string]time.Duration{}
	for _, h := range overview.Hosts {
		if h.Health == fleet.HealthLost {
			continue
		}
		for _, p := range h.Processes {
			hosts[p.Process]++
			length := seconds(p.BlockedSeconds)
			if length < minBlock || f.config.Process(p.Process) == nil {
				continue
			}
			key := typeKey(p.Process, p.BlockedBy)
			if limits[key] == 0 {
				limit, readErr := f.longestNormalBlock(ctx, p)
				err = cmp.Or(err, readErr)
				limits[key] = limit
			}
			if length >= limits[key] {
				blocks = addBlock(blocks, p)
			}
		}
	}
	for i := range blocks {
		blocks[i].hosts = hosts[blocks[i].process]
	}
	return blocks, err
}

// addBlock counts a host, and keeps the longest block of each process.
func addBlock(blocks []block, p fleet.HostProcess) []block {
	i := slices.IndexFunc(blocks, func(b block) bool { return b.process == p.Process })
	if i < 0 {
		i = len(blocks)
		blocks = append(blocks, block{process: p.Process})
	}
	b := &blocks[i]
	b.blockedHosts++
	if seconds(p.BlockedSeconds) > b.length {
		b.length = seconds(p.BlockedSeconds)
		b.jobType = p.BlockedBy
	}
	return blocks
}

// longestNormalBlock returns for how long the jobs of a type may hold all slots.
func (f *facts) longestNormalBlock(ctx context.Context, p fleet.HostProcess) (time.Duration, error) {
	const never = time.Duration(1<<63 - 1)
	usual, known, err := f.deps.History.UsualRunTime(ctx, p.Process, p.BlockedBy)
	if err != nil {
		return never, err
	}
	if known {
		return max(2*usual, minBlock), nil
	}
	// The type has never completed, so only its time limit shows that it hangs. That matters if other jobs wait.
	timeout := f.config.Process(p.Process).HandlerTimeout
	othersWait := orZero(f.queueOf(p.Process).Ready) > 0 || p.Held > p.Busy
	if timeout < 0 || !othersWait {
		return never, nil
	}
	return max(timeout, minBlock), nil
}

func busySlots(_ context.Context, f *facts) (problems []Problem, _ error) {
	blocks, err := f.blocks()
	for _, b := range blocks {
		problems = append(problems, Problem{
			Severity: criticalIf(b.blockedHosts == b.hosts), Subject: b.process, Processes: []string{b.process}, Since: ago(b.length),
			Message: fmt.Sprintf("no job of process %s has finished for %s on %d of %s, because jobs of type %s hold all slots",
				b.process, span(b.length), b.blockedHosts, count(int64(b.hosts), "host", "hosts"), strconv.Quote(b.jobType)),
			Remedy:  "check the service that these jobs call; a shorter handler_timeout or a process of their own frees the others",
			Page:    page("hosts", "q", b.process),
			Command: command("hosts"),
		})
	}
	return problems, err
}

// longJobs returns the jobs of a process that the live hosts list as their longest.
func (f *facts) longJobs(process string) (jobs []fleet.HostJob) {
	overview, _ := f.hosts()
	for _, h := range overview.Hosts {
		for _, job := range h.Longest {
			if job.Process == process && h.Health != fleet.HealthLost {
				jobs = append(jobs, job)
			}
		}
	}
	return jobs
}

// withoutProgress returns for how long a job has not got further.
func withoutProgress(job fleet.HostJob) time.Duration {
	return seconds(cmp.Or(job.ProgressSeconds, job.RunningSeconds))
}

// judgeRun reports whether a job has made no progress for backlog_warning, and for much longer than its type usually
// runs. isCertain is false if no job of the type has completed.
func judgeRun(ctx context.Context, history *history.Feature, process *config.Process, job fleet.HostJob) (hangs, isCertain bool) {
	length := withoutProgress(job)
	if length <= process.BacklogWarning {
		return false, true
	}
	usual, known, err := history.UsualRunTime(ctx, process.Name, job.Type)
	// The time limit will end the first job of a type.
	endsByItself := !known && length < process.HandlerTimeout
	return err == nil && length > 2*usual && !endsByItself, known
}

func (q queue) hungJob(ctx context.Context) (_ fleet.HostJob, found bool) {
	for _, job := range q.facts.longJobs(q.Process) {
		if hangs, _ := judgeRun(ctx, q.facts.deps.History, q.config, job); hangs {
			return job, true
		}
	}
	return fleet.HostJob{}, false
}
