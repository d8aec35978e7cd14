package monitoring

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/all"
)

const (
	patience = time.Minute
	endless  = `{"ms":3600000}`
	// tenantLimit is the concurrency limit of the process limited.
	tenantLimit = 2
	prefetch    = 16 // on RabbitMQ
	// delayedMessages counts the twelve delayed jobs of the process later, and the four that replace some.
	delayedMessages = 16
)

// processConfig is laid out for e2e.Broker.Translate. A loaded machine must not cause repeats.
const processConfig = `  %s:
    transport: redis
    queue: %[1]s
    concurrency: 8
    handler_timeout: 10m
    retry: {type: fixed, max_attempts: 3, base_delay: 100ms, jitter: 0}
    redis: {lease: 30s, delay_poll: 100ms}
`

// site is two hosts, a server and a publisher on one broker.
type site struct {
	e2e.CLI
	client    *consumer.Client
	processes []string
	hosts     []*e2e.Program // the live ones
	server    *e2e.Program
	jobs      map[string]*job

	possibleCopies map[string]float64 // by process; see killHosts
}

func newSite(t *testing.T, b e2e.Broker, processes ...string) *site {
	text := "transports:\n  redis: {url: \"REDIS\"}\nadmin: {listen: \"127.0.0.1:0\"}\nprocesses:\n"
	for _, name := range processes {
		text += fmt.Sprintf(processConfig, name)
	}
	s := &site{CLI: e2e.CLI{Lab: e2e.NewLab(t, e2e.LongSessions(b), text), Binary: e2e.Worker}, processes: processes, jobs: map[string]*job{}}
	if rabbit, ok := b.(*e2e.RabbitMQ); ok {
		s.Edit("rabbit: {url", fmt.Sprintf("rabbit: {management: %q, url", rabbit.Server.Management()))
		// A quorum queue counts a delivery that crosses a change of the prefetch as failed. After two,
		// the job would wait to run alone, which it never can beside the endless ones.
		s.Edit("amqp: {", fmt.Sprintf("amqp: {prefetch: %d, ", prefetch))
	}
	s.Edit("transports:\n", fmt.Sprintf("state: {transport: store}\ntracking: {transport: store}\ntransports:\n  store: {url: %q}\n", testredis.Start(t).URL()))
	if slices.Contains(processes, "limited") {
		s.Edit("  limited:\n", fmt.Sprintf("  limited:\n    concurrency_limit: {limit: %d, by: meta.tenantId}\n", tenantLimit))
	}
	s.server = s.Start(e2e.Worker, nil, "serve")
	s.startHosts(2)
	s.client = s.Connect(all.Transports())
	return s
}

func (s *site) startHosts(n int) {
	for range n {
		s.hosts = append(s.hosts, s.Work())
	}
	for _, host := range s.hosts {
		e2e.AwaitReadiness(s.T, host.AdminAddr(), http.StatusOK, 2*patience)
	}
}

// publish returns the ids of n new jobs.
func (s *site) publish(process string, n int, payload string, options ...consumer.PublishOption) (ids []string) {
	s.T.Helper()
	for range n {
		j := &job{process: process, before: time.Now()}
		id, err := s.client.Publish(s.T.Context(), process, "play.job", []byte(payload), options...)
		testenv.Must(s.T, err)
		j.after = time.Now()
		s.jobs[id], ids = j, append(ids, id)
	}
	return ids
}

// awaitRuns waits until the handlers have ended a number of jobs and run another number.
func (s *site) awaitRuns(process string, ended, running float64) {
	s.T.Helper()
	e2e.Eventually(s.T, 2*patience, fmt.Sprintf("%s has ended %v jobs and runs %v", process, ended, running), func() bool {
		f := s.truth()[process]
		return f.completed+f.discarded+f.dead == ended && f.running == running
	})
}

func TestFiguresMatchTheLedger(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		s := newSite(t, b, "quick", "mixed", "limited", "later")
		flood := 40
		if testenv.IsFull() {
			flood = 400
		}
		s.publish("limited", flood, endless, consumer.Meta("tenantId", "large"))
		s.publish("limited", 1, endless, consumer.Meta("tenantId", "small"))
		s.publish("quick", flood, `{"ms":2}`)
		s.publish("mixed", 7, `{"do":["FAIL"]}`)
		s.publish("mixed", 5, `{"do":["RETRY","SUCCESS"]}`)
		s.publish("mixed", 3, `{"do":["RETRY","DISCARD"]}`)

		delayed := s.publish("later", 12, `{}`, consumer.Delay(time.Hour))
		for _, id := range delayed {
			s.jobs[id].delayed = true
		}
		s.Command(append([]string{"jobs", "reschedule", "--in=2h"}, delayed[:4]...)...)
		s.Command(append([]string{"jobs", "reschedule", "--in=1ms"}, delayed[4:7]...)...)

		s.awaitRuns("limited", 0, tenantLimit+1)
		s.awaitRuns("quick", float64(flood), 0)
		s.awaitRuns("mixed", 15, 0)
		s.awaitRuns("later", 3, 0)
		s.compare("after floods and reschedules")
		s.compareWaits("quick")
		s.compareProblems("jobs_dead mixed")
		if !testenv.IsFull() {
			return
		}

		s.killHosts()
		s.publish("quick", 5, `{}`)
		s.compare("after the loss of all hosts")
		s.compareProblems("host_lost", "host_lost", "jobs_dead mixed", "no_worker limited", "no_worker quick")

		s.startHosts(2)
		s.awaitRuns("quick", float64(flood+5), 0)
		s.awaitRuns("limited", 0, tenantLimit+1)
		s.compare("after new hosts have taken over")
		s.compareProblems("jobs_dead mixed")
	})
}

func TestFiguresOfHundredsOfProcesses(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		n := 300
		if b.Transport() != "redis" { // each process has several queues or topics, and its own connections
			n = e2e.Sized(20, 300)
		}
		var names []string
		for i := range n {
			names = append(names, fmt.Sprintf("p%03d", i))
		}
		s := newSite(t, b, names...)
		for i, name := range names {
			s.publish(name, i%3, `{}`)
			s.publish(name, i%2, endless)
		}
		e2e.Eventually(t, patience, "every job has started", func() bool { return len(s.StartedRuns()) >= len(s.jobs) })
		s.compare("with every process in use")
		s.compareProblems()
	})
}

// compareProblems waits until the CLI and REST list exactly these problems, given as kind and process.
func (s *site) compareProblems(want ...string) {
	s.T.Helper()
	outline := func(summary consumer.StatusSummary) (lines []string) {
		for _, p := range summary.Problems {
			if p.Kind == "host_lost" {
				p.Subject = ""
			}
			lines = append(lines, strings.TrimSpace(p.Kind+" "+p.Subject))
		}
		for _, unchecked := range summary.Unchecked {
			lines = append(lines, "unchecked: "+unchecked.Reason)
		}
		slices.Sort(lines)
		return lines
	}
	s.until("the problems", func() (differences []string) {
		code, stdout, _ := s.Run(e2e.Worker, "status", "-o", "json")
		cli := outline(decode[consumer.StatusSummary](s, stdout))
		rest := outline(decode[consumer.StatusSummary](s, s.get(s.server, "/api/v1/status")))
		if !slices.Equal(cli, want) || !slices.Equal(rest, want) || code != min(len(want), 1) {
			return []string{fmt.Sprintf("the CLI lists %q and exits with %d, and REST lists %q; want %q", cli, code, rest, want)}
		}
		return nil
	})
}

// until repeats a comparison until it finds no differences.
func (s *site) until(what string, compare func() (differences []string)) {
	s.T.Helper()
	var differences []string
	defer func() { // also when Eventually ends the test
		for _, difference := range differences[:min(len(differences), 30)] {
			s.T.Error(difference)
		}
	}()
	e2e.Eventually(s.T, patience, what+" match the ledger", func() bool {
		differences = compare()
		return len(differences) == 0
	})
}
