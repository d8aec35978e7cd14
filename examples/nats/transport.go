// Package nats is a NATS JetStream transport for consumer, written against the public
// API only. It is the worked example of docs/internals/writing-a-transport.md.
//
// Each queue is one work-queue stream with three subjects:
//
//	consumer.QUEUE.ready     jobs that can run; any producer may publish here
//	consumer.QUEUE.delayed   jobs with a Job-Due header, moved to ready when due
//	consumer.QUEUE.dead      dead letters
package nats

import (
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// Options are the settings of one process.
type Options struct {
	AckWait time.Duration // how long a crashed worker keeps its jobs
	// Replicas is the number of replicas of a stream that the driver creates.
	Replicas int
}

func defaultOptions() Options { return Options{AckWait: 30 * time.Second, Replicas: 1} }

// Transport makes nats:// URLs and the nats section available in a config file.
func Transport() transport.Transport {
	d := defaultOptions()
	return transport.Transport{
		Name:      "nats",
		Schemes:   []string{"nats"},
		QueueName: schema.Pattern(`^[A-Za-z0-9_-]{1,120}$`, "must be 1 to 120 letters, digits, _ and -"),
		Keys: []schema.Key{{Name: "nats", Doc: "Options of a process on NATS.", Keys: []schema.Key{
			{Name: "ack_wait", Type: schema.Duration(time.Second), Default: d.AckWait, Doc: "How long a crashed worker keeps its jobs."},
			{Name: "replicas", Type: schema.Int(1, 5), Default: d.Replicas, Doc: "Replicas of a new stream."},
		}}},
		Configure: func(p transport.Process) any {
			o := Options{
				AckWait:  transport.Get[time.Duration](p, "nats.ack_wait"),
				Replicas: transport.Get[int](p, "nats.replicas"),
			}
			if o.Replicas%2 == 0 {
				p.Errorf("nats.replicas", "must be odd, so that a majority survives a split")
			}
			return o
		},
		Open: func(e transport.Endpoint) (core.Driver, error) {
			if e.TLS != nil {
				return New(e.URL, natsgo.Secure(e.TLS)), nil
			}
			return New(e.URL), nil
		},
	}
}
