package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/goconsumer/consumer"
)

const (
	// fleetProcesses is the number of processes or queues on each host. The jobs are spread over them.
	fleetProcesses = 5
	scrapeInterval = 15 * time.Second
)

// initSettings are those that consumer init writes.
const initSettings = `
defaults:
  retry: {max_attempts: 25, base_delay: 1s, max_delay: 6h}
  log_success: true
state: {transport: broker}
tracking: {transport: broker, retention: 24h, max_complete: 100000}
`

func queueFor(job orderPaid) string { return hostQueue(job.OrderID % fleetProcesses) }

func redisAddress(addr string) string { return strings.TrimPrefix(urlOf(addr), "redis://") }

// publisherURL keeps a publisher's sessions on PostgreSQL from counting as the hosts'.
func publisherURL(addr string) string {
	if strings.HasPrefix(addr, "postgres") {
		return withApplication(urlOf(addr), feederApplication)
	}
	return urlOf(addr)
}

func stockFleet(open openDriver) contender {
	return contender{
		name:    stockHost,
		about:   "consumer run --all with the settings of init, an HTTP handler and scraped metrics",
		consume: startScrapedHost,
		publisher: func(ctx context.Context, addr string) (publish, error) {
			driver, err := open(publisherURL(addr))
			if err != nil {
				return nil, err
			}
			client := consumer.NewClient(driver)
			return func(batch []orderPaid) error { return publishOrdersTo(ctx, client, queueFor(batch[0]), batch) }, nil
		},
	}
}

func startScrapedHost(ctx context.Context, addr string, w worker) (func() error, error) {
	handler := httptest.NewServer(httpHandler(w))
	h, err := startHost(addr, fleetProcesses, fmt.Sprintf(`handlers: {"*": {http: {url: %q}}}`, handler.URL)+initSettings)
	if err != nil {
		return nil, err
	}
	if err := h.awaitReady(ctx); err != nil {
		return nil, h.stop(err)
	}
	return background(ctx, h.scrape, func() error {
		defer handler.Close()
		return h.stop(nil)
	}), nil
}

func httpHandler(w worker) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		var job envelope
		err := json.NewDecoder(request.Body).Decode(&job)
		if err == nil {
			err = w.handle(request.Context(), job.Payload)
		}
		if err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
		}
	}
}

// scrape begins at a random moment, as Prometheus does.
func (h *runningHost) scrape(ctx context.Context) error {
	for pause := rand.N(scrapeInterval); sleep(ctx, pause) == nil; pause = scrapeInterval {
		if !h.answers(context.WithoutCancel(ctx), "/metrics") {
			return errors.New("a scrape has failed")
		}
	}
	return nil
}

// peerFleet gives a peer the queues of our hosts. Its hosts share one OS process.
func peerFleet(peer contender, serverOf func(addr string) string) contender {
	consume := func(ctx context.Context, addr string, w worker) (func() error, error) {
		w.concurrency = sampleSlots
		for i := range fleetProcesses {
			w.queues = append(w.queues, hostQueue(i))
		}
		return peer.consume(ctx, serverOf(addr), w)
	}
	return contender{name: peer.name, about: peer.about, consume: consume}
}

func riverFleet() contender {
	peer := peerFleet(riverWithDefaults(), urlOf)
	peer.publisher = func(ctx context.Context, addr string) (publish, error) {
		pool, err := riverPool(ctx, publisherURL(addr))
		if err != nil {
			return nil, err
		}
		client, err := river.NewClient(riverpgxv5.New(pool), riverIntervals{}.config())
		return func(batch []orderPaid) error {
			_, err := client.Insert(ctx, riverOrder(batch[0]), &river.InsertOpts{Queue: queueFor(batch[0])})
			return err
		}, err
	}
	return peer
}
