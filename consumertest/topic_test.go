package consumertest_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp"
)

var (
	orderPaid = consumer.Define[order]("paid", "order.paid")
	billOrder = consumer.Define[order]("billing", "order.paid")
	mailOrder = consumer.Define[order]("mail", "order.paid")
	paidTopic = consumer.WithTopic("paid", consumer.TopicConfig{Queues: []string{"billing", "mail"}})
)

func subscribe(mailErr error) func(*consumer.Worker) {
	return func(w *consumer.Worker) {
		billOrder.Handle(w, func(context.Context, order) error { return nil })
		mailOrder.Handle(w, func(context.Context, order) error { return mailErr })
	}
}

func topicFile(t *testing.T, topic string) consumer.Option {
	path := filepath.Join(t.TempDir(), "consumer.yaml")
	testenv.Must(t, os.WriteFile(path, []byte(`
transports: {rabbit: {url: 'amqp://localhost'}}
topics: {paid: `+topic+`}
processes:
  billing: {transport: rabbit, queue: billing}
  mail: {transport: rabbit, queue: mail, retry: {max_attempts: 2}}
`), 0o600))
	return consumertest.Config(path, []transport.Transport{amqp.Transport()})
}

func TestRunGivesAnEventToEverySubscriber(t *testing.T) {
	for name, options := range map[string][]consumer.Option{
		"Go":          {paidTopic, consumer.WithQueue("mail", consumer.QueueConfig{Retry: consumer.RetryPolicy{MaxAttempts: 2}})},
		"copies":      {topicFile(t, "{processes: [billing, mail]}")},
		"cloudevents": {topicFile(t, "{transport: rabbit, format: cloudevents, processes: [billing, mail]}")},
	} {
		r := consumertest.Run(t, subscribe(io.EOF), orderPaid, order{7}, options...)
		billing, mail := r.Subscribers["billing"], r.Subscribers["mail"]
		if billing.Outcome != consumertest.Succeeded || len(billing.Attempts) != 1 || len(mail.Attempts) != 2 {
			t.Errorf("%s: %s", name, r)
		}
		if r.Outcome != consumertest.Dead || !errors.Is(r.Err, io.EOF) {
			t.Errorf("%s: the event is %s (%v), although it is dead in mail", name, r.Outcome, r.Err)
		}
	}
}

func TestAnIgnoredEventIsDiscardedAndAnUnknownOneWaits(t *testing.T) {
	refunded := consumer.Define[order]("paid", "order.refunded")
	ignoring := consumer.WithQueue("mail", consumer.QueueConfig{IgnoreTypes: []string{"order.ref*"}})
	r := consumertest.Run(t, subscribe(nil), refunded, order{7}, paidTopic, ignoring)
	if billing, mail := r.Subscribers["billing"], r.Subscribers["mail"]; mail.Outcome != consumertest.Discarded || billing.Reason != "unregistered" || billing.Outcome != consumertest.Dead {
		t.Error(r)
	}
}

func TestAnEventIsRecordedOnceUnderItsTopic(t *testing.T) {
	client, recorder := consumertest.NewClient(t, paidTopic)
	for _, publisher := range []*consumer.Client{client, client.WithTx(consumertest.Tx())} {
		_, err := orderPaid.Publish(t.Context(), publisher, order{7}, consumer.Delay(time.Hour), consumer.Key("7"), consumer.Attempts(30))
		testenv.Must(t, err)
	}
	if len(recorder.Jobs()) != 2 || len(consumertest.Payloads(recorder, orderPaid)) != 2 {
		t.Errorf("recorded %+v", recorder.Jobs())
	}
}

func TestATopicRefusesWhatItCannotHonour(t *testing.T) {
	atBroker, copies := topicFile(t, "{transport: rabbit, format: raw}"), topicFile(t, "{processes: [billing, mail]}")
	for want, c := range map[string]struct {
		topic  consumer.Option
		option consumer.PublishOption
	}{
		"a delay":            {atBroker, consumer.Delay(time.Hour)},
		"a priority":         {atBroker, consumer.Priority(consumer.High)},
		"a unique key":       {atBroker, consumer.Unique("k", time.Hour)},
		"a debounce key":     {atBroker, consumer.Debounce("k", time.Second)},
		"raw":                {atBroker, consumer.Timeout(time.Second)},
		"subscriber billing": {copies, consumer.Priority(consumer.High)},
		"need a state":       {copies, consumer.Unique("k", time.Hour)},
	} {
		client, recorder := consumertest.NewClient(t, c.topic)
		_, err := orderPaid.Publish(t.Context(), client, order{7}, c.option)
		if !errors.Is(err, consumer.ErrInvalid) || !strings.Contains(err.Error(), want) || len(recorder.Jobs()) > 0 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestASubscriberThatCouldNeverRunAnEventDoesNotStart(t *testing.T) {
	ignoring := func(types ...string) consumer.Option {
		return consumer.WithQueue("mail", consumer.QueueConfig{IgnoreTypes: types})
	}
	for want, c := range map[string]struct {
		register func(*consumer.Worker)
		option   consumer.Option
	}{
		`Define[P]("billing", "order.paid")`: {func(w *consumer.Worker) { orderPaid.Handle(w, succeedsThirdTime) }, paidTopic},
		"covers order.paid":                  {subscribe(nil), ignoring("order.*")},
		"covers all its handlers":            {func(w *consumer.Worker) { consumer.Handle(w, "order.paid", succeedsThirdTime) }, ignoring("*")},
		"a queue has this name":              {subscribe(nil), consumer.WithQueue("paid", consumer.QueueConfig{})},
		"listed twice":                       {subscribe(nil), consumer.WithTopic("paid", consumer.TopicConfig{Queues: []string{"mail", "mail"}})},
		"would reach nobody":                 {subscribe(nil), consumer.WithTopic("paid", consumer.TopicConfig{Copies: true})},
	} {
		test := &fatalRecorder{TB: t}
		var running sync.WaitGroup
		running.Go(func() { consumertest.Run(test, c.register, orderPaid, order{}, paidTopic, c.option) })
		running.Wait()
		if !strings.Contains(test.message, want) {
			t.Errorf("got %q, want %q", test.message, want)
		}
	}
}
