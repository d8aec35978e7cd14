package consumer_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
)

func TestBusiestKeysCountsRunningAndWaitingJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker := newWorker(consumer.WithQueue("q", consumer.QueueConfig{ConcurrencyLimit: consumer.ConcurrencyLimit{Limit: 2, By: "type"}}))
		release := make(chan struct{})
		consumer.Handle(worker, "*", func(context.Context, struct{}) error {
			<-release
			return nil
		})
		publishTimes(t, worker.Client(), 1, "quiet")
		publishTimes(t, worker.Client(), 3, "busy")
		defer start(t, worker)()
		defer close(release)
		<-time.After(3 * time.Second)

		keys, err := worker.Client().BusiestKeys(t.Context(), "q")
		want := []consumer.KeyUsage{{Key: "busy", Running: 2, Waiting: 1}, {Key: "quiet", Running: 1}}
		if err != nil || !slices.Equal(keys, want) {
			t.Errorf("got %+v and %v, want %+v", keys, err, want)
		}
	})
}

func TestBusiestKeysNeedsAQueueWithALimit(t *testing.T) {
	client := newWorker().Client()
	_, unlimited := client.BusiestKeys(t.Context(), "q")
	_, unnamed := client.BusiestKeys(t.Context(), "")
	if !errors.Is(unlimited, errors.ErrUnsupported) || unnamed == nil {
		t.Errorf("got %v and %v", unlimited, unnamed)
	}
}
