package stores

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/redis"
)

// trackedClient has published a job, so its scripts are loaded.
func trackedClient(t *testing.T, address string) *consumer.Client {
	t.Helper()
	driver, err := redis.Open("redis://"+address, redis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { driver.Close(context.Background()) })
	client := consumer.NewClient(driver, consumer.Recommended())
	t.Cleanup(client.Close)
	_, err = client.Publish(t.Context(), "mail", "send", nil)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestATrackedPublishOnOneRedisNeedsNoReplyBeforeItsRecord(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	proxy := testproxy.Start(t, server.Addr)
	client := trackedClient(t, proxy.Addr())
	observer := trackedClient(t, server.Addr)
	var carrier atomic.Int64
	proxy.Filter(func(chunk testproxy.Chunk) testproxy.Action {
		if bytes.Contains(chunk.Bytes, []byte("unanswered")) {
			carrier.CompareAndSwap(0, chunk.Connection)
		}
		if chunk.Direction == testproxy.ToClient && carrier.Load() != 0 {
			return testproxy.Drop
		}
		return testproxy.Pass
	})
	published := make(chan error)
	go func() {
		_, err := client.Publish(t.Context(), "mail", "send", nil, consumer.ID("unanswered"))
		published <- err
	}()
	e2e.Eventually(t, 20*time.Second, "the record is stored", func() bool {
		_, err := observer.Job(t.Context(), "unanswered")
		return err == nil
	})
	proxy.Filter(nil)
	proxy.Cut()
	<-published
}

func TestAJobThatRedisRefusesLeavesNoRecord(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	client := trackedClient(t, server.Addr)
	keys, _, err := server.Client().ScanType(t.Context(), 0, "*mail*", 1000, "list").Result()
	if err != nil || len(keys) != 1 {
		t.Fatalf("the lists are %v: %v", keys, err)
	}
	server.Client().Set(t.Context(), keys[0], "not a list", 0)
	_, err = client.Publish(t.Context(), "mail", "send", nil, consumer.ID("refused"))
	if err == nil {
		t.Fatal("the publish has succeeded")
	}
	job, err := client.Job(t.Context(), "refused")
	if !errors.Is(err, tracking.ErrNotFound) {
		t.Errorf("the job is %q: %v", job.State, err)
	}
}
