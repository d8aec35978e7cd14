package consumer_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/redis"
)

// runBriefly returns the log and the result of a worker for the queue orders.
func runBriefly(t *testing.T, setUp func(*consumer.Worker), options ...consumer.Option) (log string, err error) {
	synctest.Test(t, func(t *testing.T) {
		var logs bytes.Buffer
		options = append(options, consumer.WithLogger(slog.New(slog.NewTextHandler(&logs, nil))))
		worker := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "orders", options...)
		CloseOrder.Handle(worker, closeNothing)
		setUp(worker)
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		err = worker.Run(ctx)
		log = logs.String()
	})
	return log, err
}

func TestSettingsThatNearlyNameTheQueueAreWarnedOf(t *testing.T) {
	for names, isWarned := range map[string]bool{"order": true, "orders": false, "invoices": false, "order orders": false} {
		var options []consumer.Option
		for name := range strings.FieldsSeq(names) {
			options = append(options, consumer.WithQueue(name, consumer.QueueConfig{Concurrency: 2}))
		}
		log, err := runBriefly(t, func(*consumer.Worker) {}, options...)
		if err != nil || strings.Contains(log, `did you mean \"orders\"?`) != isWarned {
			t.Errorf("with settings for %s: %v\n%s", names, err, log)
		}
	}
}

type (
	hiddenOrder   struct{ id int }
	embeddedOrder struct{ innerOrder }
	innerOrder    struct {
		ID int `json:"id,omitempty"`
	}
	encodedOrder struct{ id int }
)

func (encodedOrder) MarshalJSON() ([]byte, error) { return []byte("{}"), nil }

func TestAPayloadThatCannotArriveIsRefused(t *testing.T) {
	client, recorder := consumertest.NewClient(t)
	_, err := client.Publish(t.Context(), "q", "a", hiddenOrder{7})
	if !errors.Is(err, consumer.ErrInvalid) || !strings.Contains(err.Error(), "the field id of consumer_test.hiddenOrder") {
		t.Errorf("Publish = %v", err)
	}
	for _, payload := range []any{hiddenOrder{}, embeddedOrder{innerOrder{ID: 7}}, encodedOrder{7}} {
		if _, err := client.Publish(t.Context(), "q", "a", payload); err != nil {
			t.Errorf("%T: %v", payload, err)
		}
	}
	if n := len(recorder.Jobs()); n != 3 {
		t.Errorf("%d jobs are published, want 3", n)
	}
}

func TestAHandlerOfAPayloadWithoutExportedFieldsIsWarnedOf(t *testing.T) {
	log, err := runBriefly(t, func(w *consumer.Worker) {
		consumer.Define[hiddenOrder]("orders", "a").Handle(w, func(context.Context, hiddenOrder) error { return nil })
	})
	if err != nil || !strings.Contains(log, "hiddenOrder has only unexported fields") {
		t.Errorf("%v\n%s", err, log)
	}
}

func TestASetupErrorNamesTheGoFormOfItsKeys(t *testing.T) {
	for want, queue := range map[string]consumer.QueueConfig{
		"consumer.WithState":     {Ordering: consumer.OrderingKey, RetryOrder: consumer.RetryHold},
		"QueueConfig.FairBy":     {FairBy: "type"},
		"QueueConfig.OrderBy":    {OrderBy: "type"},
		"QueueConfig.RetryOrder": {RetryOrder: consumer.RetryStrict},
	} {
		_, err := runBriefly(t, func(*consumer.Worker) {}, consumer.WithQueue("orders", queue))
		if _, isSetup := errors.AsType[*core.SetupError](err); !isSetup || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a setup error with %s", err, want)
		}
	}
}

func TestADriversSetupErrorNamesItsOptions(t *testing.T) {
	driver, err := redis.Open("redis://"+miniredis.RunT(t).Addr(), redis.Options{})
	testenv.Must(t, err)
	defer driver.Close(t.Context())
	queue := consumer.QueueConfig{DriverOptions: redis.Options{Lease: time.Millisecond}}
	client := consumer.NewClient(driver, consumer.WithoutStores(), consumer.WithQueue("orders", queue))
	defer client.Close()
	_, err = client.Publish(t.Context(), "orders", "a", nil)
	if !setuperr.Is(err) || !strings.Contains(err.Error(), "(in Go, see redis.Options)") {
		t.Errorf("got %v", err)
	}
}
