package manifest_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis"
)

func await(t *testing.T, what string, isTrue func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !isTrue(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

func TestEachSetOfQueuesHasAManifestWithoutPayloads(t *testing.T) {
	server := testredis.Start(t)
	driver, err := redis.Open(server.URL(), redis.Options{})
	testenv.Must(t, err)
	t.Cleanup(func() { driver.Close(context.Background()) })
	client := driver.NewClient()
	defer client.Close()
	ticks := consumer.WithSchedule(consumer.Schedule{
		Name: "sweep", Every: time.Hour, Type: "a", Payload: []string{"private"}, Meta: map[string]any{"user": "private"},
	})
	for queue, option := range map[string]consumer.Option{"orders": ticks, "mails": consumer.Recommended(), "silent": consumer.WithoutFleet()} {
		worker := consumer.NewWorker(driver, queue, option, consumer.WithLogger(slog.New(slog.DiscardHandler)))
		consumer.Handle(worker, "a", func(context.Context, any) error { return nil })
		ended := make(chan error)
		go func() { ended <- worker.Run(t.Context()) }()
		t.Cleanup(func() { testenv.Must(t, <-ended) })
		await(t, "the worker is ready", func() bool { return worker.Ready() == nil })
	}

	var stored string
	await(t, "both manifests are stored", func() bool {
		stored = strings.Join(client.HVals(t.Context(), "consumer:state:v1:manifests:1:{workers}").Val(), "\n")
		return strings.Contains(stored, `"Name":"orders"`) && strings.Contains(stored, `"Name":"mails"`)
	})
	if strings.Contains(stored, "private") || strings.Contains(stored, "silent") || !strings.Contains(stored, "sweep") {
		t.Errorf("the manifests are:\n%s", stored)
	}
}
