package consumer_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestAWorkerWithoutMetricsOrAFleetStillReportsItsRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const runTime = 100 * time.Millisecond
		w := newMemoryWorker(consumer.WithoutFleet(), consumer.WithQueue("orders", consumer.QueueConfig{Concurrency: 1}))
		runs := 0
		CloseOrder.Handle(w.Worker, func(context.Context, Order) error {
			time.Sleep(runTime)
			runs++
			if runs%5 == 0 {
				return consumer.Fail(errors.New("declined"))
			}
			return nil
		})
		for range 100 {
			w.publish(t)
		}
		go w.runFor(t, 3*time.Second)
		time.Sleep(time.Second + runTime/2)

		all, err := w.Client().Overview(t.Context(), "orders")
		testenv.Must(t, err)
		got := all[0]
		if got.Scope != "host" || got.Rate == nil || got.RunSeconds == nil || got.WaitSeconds == nil || got.Running == nil {
			t.Fatalf("figures are missing: %+v", got)
		}
		rates := [3]float64{*got.Rate, *got.FailureRate, *got.DeadRate}
		meanRun := time.Duration(*got.RunSeconds * float64(time.Second)).Round(time.Millisecond)
		if rates != [3]float64{10, 2, 2} || meanRun != runTime || *got.Running != 1 {
			t.Errorf("got the rates %v, a mean run of %s and %d running jobs", rates, meanRun, *got.Running)
		}
		time.Sleep(time.Minute)
	})
}
