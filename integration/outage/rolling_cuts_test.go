package outage

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// linkedProject has two hosts, each with its own link to the broker.
type linkedProject struct {
	*initProject
	links []*testproxy.Proxy
}

// newLinkedProject uses the ordering on RabbitMQ. Kafka orders by key.
func newLinkedProject(t *testing.T, b e2e.Broker, ordering string) *linkedProject {
	p := &linkedProject{}
	variable := "AMQP_URL="
	switch b := b.(type) {
	case *e2e.RabbitMQ:
		p.initProject = newInitProject(t, b, "ordering: "+ordering+", retry_order: relaxed, amqp: {queue_type: "+b.QueueType+"}", b.URL(), b.Server.Management())
	case *e2e.Kafka:
		p.initProject = newInitProject(t, b, "kafka: {group: QUEUE, partitions: 1, session_timeout: 3s}", b.URL())
		variable = "KAFKA_URL="
	}
	for range 2 {
		link := b.Proxy(t)
		p.links = append(p.links, link)
		p.startHost(variable + strings.Replace(b.URL(), b.Addr(), link.Addr(), 1))
	}
	return p
}

// passOn cuts off the host of the only running job until the other one has started a job, n times.
func (p *linkedProject) passOn(n int) {
	p.awaitRunning(1)
	holder := 0
	for run := range p.StartedRuns() {
		if e2e.Number(strings.Fields(run)[2]) == int64(p.hosts[1].Cmd.Process.Pid) {
			holder = 1
		}
	}
	for i := range n {
		link := p.links[(holder+i)%2]
		link.Refuse(true)
		link.Cut()
		e2e.Eventually(p.T, time.Minute, "the other host starts a job", func() bool { return len(p.starts()) > i+1 })
		link.Refuse(false)
		p.awaitRunning(1)
	}
}

func TestNineCutConnectionsCountNoCrash(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		p := newLinkedProject(t, b, "none")
		p.Publish(`--payload={"ms":600000}`, withKey(0))
		p.passOn(9)
		if len(b.DeadLetters(t, "play")) > 0 {
			t.Error("the job is a dead letter")
		}
	}, "RabbitMQ4", "RabbitMQClassic", "Kafka")
}

func TestRepeatedOutagesLeaveAnOrderIntact(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		p := newLinkedProject(t, b, "queue")
		// One command publishes both, because the first job could end while a second command starts.
		ids := strings.Fields(p.Command("publish", "--process=play", "--type=play.job", "--count=2", `--payload={"ms":8000}`, withKey(0)))
		first, second := ids[0], ids[1]
		p.passOn(3) // on RabbitMQ, a host excuses one of the first two by itself
		p.AwaitSuccess(time.Minute, first, second)
		if !slices.Equal(slices.Compact(p.starts()), []string{first, second}) {
			t.Errorf("the jobs started in the order %v", p.starts())
		}
	}, "RabbitMQ4", "Kafka")
}
