// Command everything uses the parts that the smallest workers must not link.
package main

import (
	"context"
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/metrics"
)

func main() {
	worker, err := consumer.LoadWorker("", nil, metrics.WithMetrics(prometheus.DefaultRegisterer))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(worker.Run(context.Background()))
}
