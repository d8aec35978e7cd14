package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestHostsWithoutAPartitionAreNamedBesideABacklog(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	eachKafkaProtocol(t, func(t *testing.T, protocol string) {
		l := newKafkaLab(t, e2e.NewKafka(t), protocol)
		l.Edit("partitions: 2, ", "")
		l.Append("    concurrency: 2\n")
		doctor := func() string {
			_, stdout, _ := l.Run(e2e.Worker, "doctor", "-o", "json")
			return stdout
		}
		if got := doctor(); !strings.Contains(got, "set kafka.partitions") {
			t.Errorf("before the topic exists, doctor says:\n%s", got)
		}
		for range 3 {
			l.StartPlay()
		}
		e2e.Eventually(t, time.Minute, "the finding", func() bool { return strings.Contains(doctor(), "is 1, and the number of workers is 3") })
		l.wantProblem("old_backlog", false)
		p := l.producer()
		for _, id := range strings.Fields("a b c d e f") {
			p.Publish(id, `{"ms":100000}`)
		}
		e2e.Eventually(t, time.Minute, "the problem", func() bool { return strings.Contains(problemsOf(l.Lab), "its 3 workers share 1 partition") })
		l.wantProblem("no job is running on", true)
		l.wantProblem("at least 3 partitions", true)

		_, err := l.log.Server.Admin(t).UpdatePartitions(t.Context(), 6, l.queue)
		testenv.Must(t, err)
		e2e.Eventually(t, time.Minute, "the finding for retries", func() bool { return strings.Contains(doctor(), ".retry.due is 1, and the number") })
	})
}
