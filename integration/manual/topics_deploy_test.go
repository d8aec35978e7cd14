package manual_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

// threeSubscribers differs between the brokers only in its URL and its names. It has no store.
const threeSubscribers = `
transports: {main: {url: 'URL'}}
defaults: {transport: main, redis: {lease: 2s}, postgres: {lease: 2s}, kafka: {session_timeout: 2s}, delay_tiers: [1s, 5s]}
topics:
  orders: {transport: main, name: ordersMARK, processes: [billingMARK, mailMARK, searchMARK]}
processes:
  billingMARK: {queue: billingMARK, ignore_types: ['user.*'], handlers: {HANDLERS(billing)}}
  mailMARK: {queue: mailMARK, ignore_types: ['user.*'], retry: {max_attempts: 2}, handlers: {HANDLERS(mail)}}
  searchMARK: {queue: searchMARK, ignore_types: ['user.*'], handlers: {HANDLERS(search)}}
`

func TestThreeSubscribersGetEveryEventThroughAKillADeployAndARollback(t *testing.T) {
	t.Parallel()
	brokers := []string{"RabbitMQ", "Redis"}
	if testenv.IsFull() {
		brokers = fourBrokers
	}
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		d := newTopicDeployment(t, b)
		const paid, refunded = "order.paid", "order.refunded"
		first, second := d.start(paid), d.start(paid)
		d.publish(paid, "user.created")
		first.Kill()
		first = d.start(paid)
		d.publish(paid)

		// Only one host has the new type, and then none.
		first.Stop(patience)
		first = d.start(paid, refunded)
		d.publish(paid, refunded, "user.created")
		first.Stop(patience)
		first = d.start(paid)
		d.publish(refunded)
		e2e.Eventually(t, 2*patience, "an old host has deferred the new type", func() bool {
			return strings.Contains(first.Stderr.String()+second.Stderr.String(), "unregistered jobType: "+refunded)
		})

		first.Stop(patience)
		second.Stop(patience)
		d.start(paid, refunded)
		e2e.Eventually(t, 4*patience, "each subscriber has each event", func() bool {
			d.mu.Lock()
			defer d.mu.Unlock()
			return len(d.received) == 3*d.wanted
		})
	}, brokers...)
}

type topicDeployment struct {
	*e2e.Lab
	endpoint string
	client   *consumer.Client

	mu       sync.Mutex
	wanted   int
	received map[string]bool // by subscriber and id
}

func newTopicDeployment(t *testing.T, b e2e.Broker) *topicDeployment {
	d := &topicDeployment{Lab: e2e.NewBareLab(t, b), received: map[string]bool{}}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var job struct{ JobID string }
		if json.NewDecoder(r.Body).Decode(&job) == nil {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.received[r.URL.Path+" "+job.JobID] = true
		}
	}))
	t.Cleanup(server.Close)
	d.endpoint = server.URL
	return d
}

// start runs a host with handlers for the given types.
func (d *topicDeployment) start(types ...string) *e2e.Program {
	config := strings.NewReplacer("URL", d.Broker.URL(), "MARK", d.Broker.Queue("")).Replace(threeSubscribers)
	for _, name := range []string{"billing", "mail", "search"} {
		var handlers []string
		for _, jobType := range types {
			handlers = append(handlers, fmt.Sprintf("%s: {http: {url: '%s/%s'}}", jobType, d.endpoint, name))
		}
		config = strings.Replace(config, "HANDLERS("+name+")", strings.Join(handlers, ", "), 1)
	}
	d.Configure(config)
	if d.client == nil {
		d.client = d.Connect(all.Transports(), quiet)
	}
	host := d.Start(e2e.Stock, nil, "run", "--all")
	e2e.Eventually(d.T, 2*patience, "the host is ready", func() bool { return len(host.Entries("process.ready")) >= 3 })
	return host
}

func (d *topicDeployment) publish(types ...string) {
	for i := range 20 {
		for _, jobType := range types {
			_, err := d.client.Publish(d.T.Context(), "orders", jobType, nil, consumer.Key(fmt.Sprint("order-", i%5)))
			testenv.Must(d.T, err)
			if strings.HasPrefix(jobType, "order.") {
				d.wanted++
			}
		}
	}
}
