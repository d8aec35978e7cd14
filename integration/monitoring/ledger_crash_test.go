package monitoring

import (
	"slices"
	"syscall"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// killHosts may interrupt the postponement of limited jobs, or the move of delayed ones, which pass
// through a tier every five seconds. RabbitMQ and Kafka store the new message before the old one is
// acknowledged, so both can remain.
func (s *site) killHosts() {
	windows := prefetch * len(s.hosts)
	copies := float64(windows)
	switch b := s.Broker.(type) {
	case *e2e.RabbitMQ:
		s.fillWindows(windows)
		s.killEachHost()
		s.awaitNoConsumers(b)
	case *e2e.Kafka:
		s.killEachHost()
		copies += s.copiesInRetryTopics(b, "limited")
	default:
		s.killEachHost()
		return
	}
	s.possibleCopies = map[string]float64{"limited": copies, "later": delayedMessages}
}

func (s *site) killEachHost() {
	for _, host := range s.hosts {
		host.Kill()
	}
	s.hosts = nil
}

// fillWindows keeps RabbitMQ from passing the jobs of the first dead host to the second. A job that
// was in flight during both crashes would wait to run alone, which it never can beside the endless ones.
func (s *site) fillWindows(size int) {
	for _, host := range s.hosts {
		host.Signal(syscall.SIGSTOP)
	}
	// The second half takes the room of acknowledgements that are still on their way.
	s.publish("limited", 2*size, endless, consumer.Meta("tenantId", "large"))
}

// awaitNoConsumers keeps RabbitMQ from delivering later jobs to the dead hosts.
func (s *site) awaitNoConsumers(rabbit *e2e.RabbitMQ) {
	e2e.Eventually(s.T, patience, "the broker has noticed the crashes", func() bool {
		return !slices.ContainsFunc(s.processes, func(process string) bool { return rabbit.Consumers(s.T, process) > 0 })
	})
}

// copiesInRetryTopics counts the records that repeat a job. No prefetch bounds them: up to 128 records
// of a partition leave a tier ahead of its commit.
func (s *site) copiesInRetryTopics(kafka *e2e.Kafka, process string) float64 {
	records := 0
	jobs := map[string]bool{}
	for _, topic := range kafka.Topics(s.T, process)[1:] {
		for _, record := range kafka.Waiting(s.T, process, topic) {
			records++
			jobs[e2e.IDOf(string(record.Value))] = true
		}
	}
	s.T.Logf("the retry topics of %s have %d records of %d jobs", process, records, len(jobs))
	return float64(records - len(jobs))
}
