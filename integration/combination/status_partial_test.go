package combination

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// The rule status for one type or one host: while other work flows, the work that is not done is named and posted.
// Its opposite holds too: without a fault, nothing is listed or posted.

const victimType = "victim"

// partialFault is what happens to the jobs of victimType.
type partialFault string

const (
	noFault        partialFault = "none"
	longRun        partialFault = "long run" // This is no fault either.
	expires        partialFault = "expires"
	sameCheckpoint partialFault = "same checkpoint"
	brokenHost     partialFault = "broken host"
)

var partialFaults = []partialFault{noFault, longRun, expires, sameCheckpoint, brokenHost}

func TestStatusJudgesEachTypeAndHost(t *testing.T) {
	for seed := range max(*seeds/20, len(partialFaults)) {
		t.Run(fmt.Sprint(partialFaults[seed%len(partialFaults)], "/seed=", seed), func(t *testing.T) {
			t.Parallel()
			wired.Run(t, func(t *testing.T, w *wired.World) { simulate(t, w, partial, seed, nil) })
		})
	}
}

// victims is what the handlers of victimType have seen.
type victims struct {
	// brokenHost is the first that gets such a job, because a broker need not spread them.
	brokenHost         atomic.Int64
	succeededElsewhere atomic.Bool
	failures           atomic.Int64
}

func (v *victims) handler(hostID int) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		fault := partialFault(job.Meta.String("fault"))
		if fault == brokenHost {
			v.brokenHost.CompareAndSwap(0, int64(hostID))
			if v.brokenHost.Load() == int64(hostID) {
				v.failures.Add(1)
				return core.Fail(errors.New("a variable is missing"))
			}
			v.succeededElsewhere.Store(true)
		}
		runsForEver := fault == longRun || fault == sameCheckpoint
		for row := 0; runsForEver && wait.Sleep(ctx, time.Second); {
			if fault == longRun {
				row++
			}
			if err := jobrun.SaveCheckpoint(ctx, fmt.Append(nil, row)); err != nil {
				return err
			}
		}
		return ctx.Err()
	}
}

func (s *simulation) playPartial(fault partialFault) {
	ctx := s.T.Context()
	operator := s.openClient(unwrapped)
	defer operator.Close()
	began := time.Now()
	serial := 0
	publish := func(jobType string, own partialFault) {
		serial++
		job, err := core.NewJob(jobType, script{Serial: serial, Results: []string{"SUCCESS"}, Work: 20 * time.Millisecond, Saves: s.checkpoints})
		testenv.Must(s.T, err)
		testenv.Must(s.T, errors.Join(job.Meta.Set("fault", own), job.Meta.Set("tenantId", fmt.Sprint(serial)), job.Meta.Set("partitionKey", fmt.Sprint(serial))))
		if own == expires {
			testenv.Must(s.T, job.Meta.Set("deadline", began.Unix()-1))
		}
		testenv.Must(s.T, errors.Join(operator.Publishers.Publish(ctx, s.processes[0], []core.Outgoing{{Job: job}})...))
	}
	isHealthy := fault == noFault || fault == longRun
	// Jobs that wait behind a long one would be overdue work.
	holdsOthers := s.concurrency == 1 || s.limit == 1 || s.ordering == core.OrderingPartition
	others := fault
	publish(victimType, noFault)
	time.Sleep(5 * time.Second)
	if fault == longRun || fault == sameCheckpoint {
		publish(victimType, fault)
		others = noFault
	}
	var summary status.Summary
	// Only the failures of the last minute are sure to count against a host.
	time.AfterFunc(time.Until(began.Add(time.Minute)), func() { s.victims.failures.Store(0) })
	for i := 0; time.Since(began) < 2*time.Minute; i++ {
		if fault != longRun || !holdsOthers {
			publish(s.types[i%len(s.types)], noFault)
			publish(victimType, others)
			publish(victimType, others)
		}
		time.Sleep(2 * time.Second)
		if i%5 == 0 {
			summary = status.Check(ctx, operator.ForStatus(), nil)
		}
		if isHealthy && summary.Status != status.OK {
			s.T.Fatalf("status: nothing is wrong, but it is %+v\n%s", summary, s.Config)
		}
	}
	summary = status.Check(ctx, operator.ForStatus(), nil)
	culprit := fmt.Sprintf("on host host%d ", s.victims.brokenHost.Load())
	// The broker may have given that host too few jobs to blame it. Its latest failures may not be reported yet.
	const enoughFailures = 12
	hasCulprit := s.victims.succeededElsewhere.Load() && s.victims.failures.Load() >= enoughFailures
	isNamed := slices.ContainsFunc(summary.Problems, func(p status.Problem) bool {
		return p.Type == victimType && (!hasCulprit || strings.Contains(p.Message, culprit))
	})
	isPosted := s.chat.hasPostBetween(began, time.Now())
	if isNamed == isHealthy || isPosted == isHealthy {
		s.T.Errorf("status: named is %t and posted is %t in %+v\n%s", isNamed, isPosted, summary, s.Config)
	}
}
