package monitoring

import (
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// job is what the test knows of a job that it has published.
type job struct {
	process       string
	before, after time.Time // it was created in between
	delayed       bool
}

// facts are the true figures of one process. Only the publisher and the handlers contribute to them.
type facts struct {
	completed, discarded, dead, failed float64
	running                            float64 // on live hosts
	unfinished                         float64 // including the running and the delayed ones
	notDue                             float64
	possibleCopies                     float64            // that crashes may have left at the broker
	runsOfLiveHosts                    map[string]float64 // by result
}

func (s *site) isLive(pid int) bool {
	return slices.ContainsFunc(s.hosts, func(host *e2e.Program) bool { return host.Cmd.Process.Pid == pid })
}

func (s *site) truth() map[string]*facts {
	all := map[string]*facts{}
	for _, name := range s.processes {
		all[name] = &facts{runsOfLiveHosts: map[string]float64{}, possibleCopies: s.possibleCopies[name]}
	}
	open, ended := s.StartedRuns(), map[string]bool{}
	for _, run := range s.ReadLedger() {
		delete(open, fmt.Sprintf("%s %d %d\n", run.ID, run.Attempt, run.PID))
		f := all[s.jobs[run.ID].process]
		if s.isLive(run.PID) {
			f.runsOfLiveHosts[run.Result]++
		}
		ended[run.ID] = ended[run.ID] || run.Result != "RETRY"
		switch run.Result {
		case "SUCCESS":
			f.completed++
		case "DISCARD":
			f.discarded++
		case "FAIL":
			f.dead++
			f.failed++
		case "RETRY":
			f.failed++
		default:
			s.T.Fatalf("a run has ended unexpectedly: %+v", run)
		}
	}
	for line := range open {
		var id string
		var attempt, pid int
		_, err := fmt.Sscan(line, &id, &attempt, &pid)
		if err == nil && s.isLive(pid) && s.jobs[id] != nil { // the last line may be incomplete
			all[s.jobs[id].process].running++
		}
	}
	for id, j := range s.jobs {
		if ended[id] {
			continue
		}
		all[j.process].unfinished++
		if j.delayed {
			all[j.process].notDue++
		}
	}
	return all
}

// waits returns the least and the most that the jobs of a process can have waited, in seconds and sorted.
func (s *site) waits(process string) (least, most []float64) {
	for _, run := range s.ReadLedger() {
		if j := s.jobs[run.ID]; j.process == process {
			least = append(least, max(time.UnixMilli(run.Start).Sub(j.after).Seconds(), 0))
			most = append(most, time.UnixMilli(run.Start+1).Sub(j.before).Seconds())
		}
	}
	slices.Sort(least)
	slices.Sort(most)
	return least, most
}
