// Package jobs defines and handles the shop's jobs.
package jobs

import (
	"context"
	"log"

	"github.com/riverqueue/river"
)

// The payloads.
type (
	// Receipt is mailed for an order.
	Receipt struct{ Order int }
	// Closing ends an unpaid order.
	Closing struct{ Order int }
	// Report sums up the sales.
	Report struct{ Days int }
)

// Kind implements river.JobArgs.
func (Receipt) Kind() string { return "receipt.send" }

// Kind implements river.JobArgs.
func (Closing) Kind() string { return "order.close" }

// Kind implements river.JobArgs.
func (Report) Kind() string { return "report.build" }

// Register adds the handlers to workers.
func Register(workers *river.Workers) {
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[Receipt]) error {
		log.Println("sending the receipt of order", job.Args.Order)
		return nil
	}))
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[Closing]) error {
		log.Println("closing order", job.Args.Order)
		return nil
	}))
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[Report]) error {
		log.Println("building the report for", job.Args.Days, "days")
		return nil
	}))
}
