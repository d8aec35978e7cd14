// Package jobs defines and handles the shop's jobs.
package jobs

import (
	"context"
	"log"

	"github.com/goconsumer/consumer"
)

// Queue has all jobs.
const Queue = "shop"

// The payloads.
type (
	// Receipt is mailed for an order.
	Receipt struct{ Order int }
	// Closing ends an unpaid order.
	Closing struct{ Order int }
	// Report sums up the sales.
	Report struct{ Days int }
)

// The job types.
var (
	SendReceipt = consumer.Define[Receipt](Queue, "receipt.send")
	CloseOrder  = consumer.Define[Closing](Queue, "order.close")
	BuildReport = consumer.Define[Report](Queue, "report.build")
)

// Register adds the handlers to a worker.
func Register(worker *consumer.Worker) {
	SendReceipt.Handle(worker, func(_ context.Context, receipt Receipt) error {
		log.Println("sending the receipt of order", receipt.Order)
		return nil
	})
	CloseOrder.Handle(worker, func(_ context.Context, closing Closing) error {
		log.Println("closing order", closing.Order)
		return nil
	})
	BuildReport.Handle(worker, func(_ context.Context, report Report) error {
		log.Println("building the report for", report.Days, "days")
		return nil
	})
}
