package features

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// reopenWithout gives the client, and the hosts that start later, only debounce and a config that
// lacks a line.
func (s *debounceSimulation) reopenWithout(line string) {
	s.Config = strings.Replace(s.Config, line, "", 1)
	s.Features = wired.Named("debounce")
	s.client = s.OpenForTest(sim.Program{})
}

func TestDebounceBesideOtherJobsAndFeatures(t *testing.T) {
	simulateDebounce(t, "a plain job in a debounced batch is not delayed", "debounce: {wait: 2s}", func(t *testing.T, s *debounceSimulation) {
		testenv.Must(t, s.send(s.job("a", debounced), s.job("plain", "")))
		ready := s.broker.Held("p").Ready
		if len(ready) != 1 || strings.Contains(string(ready[0]), "debounce") {
			t.Errorf("ready: %s", ready)
		}
	})
	simulateDebounce(t, "a repeated publish does not supersede itself", "", func(_ *testing.T, s *debounceSimulation) {
		s.reopenWithout("tracking: {store: memory}")
		s.work()
		s.publish(debounced+`,"publishId":"row1"`, "a")
		s.after(time.Second)
		s.publish(debounced+`,"publishId":"row1"`, "a")
		s.after(1100*time.Millisecond, "a")
		s.after(time.Minute, "a")
	})
	simulateDebounce(t, "a key has no effect at a host without a state store", "", func(t *testing.T, s *debounceSimulation) {
		job := s.job("a", debounced+`,"debounceSeq":"7"`).Job
		s.reopenWithout("state: {store: memory}")
		testenv.Must(t, sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Empty, Process: "p"}, 0, job))
		s.broker.Push("p", job.Append(nil))
		s.work()
		s.after(time.Second, "a")
	})
	simulateDebounce(t, "a job that a later stage refuses gives up its lease", "", func(_ *testing.T, s *debounceSimulation) {
		opens := time.Now().Add(soon)
		stage := &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				if time.Now().Before(opens) {
					ticket.Wait(core.Wait{Reason: "closed", Retry: 100 * time.Millisecond})
				}
			}
			return nil
		}}
		s.Features = append(slices.Clip(s.Features), sim.Extending(func(*config.Process) core.Extension { return core.Extension{Stage: stage} }))
		s.startHost()
		s.publish(debounced, "a")
		s.after(soon+time.Second, "a")
	})
	simulateDebounce(t, "the next job ends a burst whose last job was removed", "", func(t *testing.T, s *debounceSimulation) {
		for i := range 26 { // job 4 reaches the maximum wait
			s.publish(debounced+`,"debounceMaxMs":4500`, strconv.Itoa(i))
			time.Sleep(time.Second)
		}
		var removed []*core.Job
		for _, message := range s.broker.Purge("p", 5) {
			job, err := core.Decode(message.Body)
			testenv.Must(t, err)
			removed = append(removed, job)
		}
		testenv.Must(t, sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Empty, Process: "p"}, 0, removed...))
		s.startHost()
		s.after(500*time.Millisecond, "5", "24")
	})
}
