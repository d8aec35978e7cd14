package consumer_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core/drivertest"
)

func TestScheduleWhoseJobsCannotBePublishedIsRefused(t *testing.T) {
	t.Parallel()
	client := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "reports", consumer.WithMemoryState()).Client()
	_, err := client.CreateSchedule(t.Context(), consumer.Schedule{
		Name: "nightly", Every: time.Hour, Process: "reports", Type: "report.build",
		Meta: map[string]any{"debounceKey": "k", "debounceMs": 5, "uniqueKey": "k"},
	})
	if !errors.Is(err, consumer.ErrInvalid) || !strings.Contains(err.Error(), "meta.uniqueKey") {
		t.Errorf("got %v, want an error that names both options", err)
	}
}
