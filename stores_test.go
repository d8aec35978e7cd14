package consumer

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

// idleRedis returns a driver that no test connects with.
func idleRedis(t *testing.T) core.Driver {
	driver, err := redis.Open("redis://127.0.0.1:1", redis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { driver.Close(context.Background()) })
	return driver
}

// configOf returns the config of a client that has declared the queue q.
func configOf(t *testing.T, driver core.Driver, options ...Option) *config.Config {
	t.Helper()
	client := NewClient(driver, append(options, Consume("q"))...)
	t.Cleanup(client.Close)
	service, err := host.ServiceOf(client)
	if err != nil {
		t.Fatal(err)
	}
	return service.Config()
}

func TestRecommendedAndTheConfigOfInitAgree(t *testing.T) {
	options := config.Options{Transports: all.Transports(), LookupEnv: func(string) (string, bool) { return "", false }}
	file, err := config.Parse("consumer.yaml", scaffold.RootConfig(), options)
	if err != nil {
		t.Fatal(err)
	}
	cfg := configOf(t, idleRedis(t), Recommended())
	policy := cfg.Process("q").Retry
	for _, process := range file.Processes {
		if process.Retry != policy || process.CircuitBreaker.Enabled() {
			t.Errorf("%s has %+v and %+v, want %+v and no breaker", process.Name, process.Retry, process.CircuitBreaker, policy)
		}
	}
	if cfg.State.Transport != driverTransport || cfg.Tracking.Transport != driverTransport {
		t.Errorf("the stores are on %s and %s", cfg.State.Transport, cfg.Tracking.Transport)
	}
	if total := describe.RetrySpan(policy).Min; total < (48*time.Hour).Seconds() || policy.Delay(1, nil, 1) > 2*time.Second {
		t.Errorf("the retries start after %s and last for %.0f s", policy.Delay(1, nil, 1), total)
	}
}

func TestExplicitOptionsOverrideRecommendedInAnyOrder(t *testing.T) {
	store := tracking.NewMemoryStore()
	explicit := []Option{
		WithMemoryState(),
		WithTracking(store, tracking.Options{}),
		WithQueue("q", QueueConfig{Retry: RetryPolicy{BaseDelay: NoDelay}, RetryTypes: map[string]RetryPolicy{"a": {MaxAttempts: 3}}}),
	}
	want := config.RecommendedRetry()
	want.BaseDelay = 0
	want.Jitter = 0
	wantOfType := want
	wantOfType.MaxAttempts = 3
	for _, options := range [][]Option{append([]Option{Recommended()}, explicit...), append(explicit, Recommended())} {
		cfg := configOf(t, idleRedis(t), options...)
		if cfg.State.Transport != "" || cfg.Tracking.Store != store {
			t.Errorf("the stores are %+v and %+v", cfg.State, cfg.Tracking)
		}
		if process := cfg.Process("q"); process.Retry != want || process.RetryTypes[0].Policy != wantOfType {
			t.Errorf("the retries are %+v and %+v", process.Retry, process.RetryTypes)
		}
	}
}

func TestRecommendedOnAnotherBrokerNeedsAServerForItsStores(t *testing.T) {
	driver := drivertest.NewMemory(drivertest.Shape{}).Open()
	err := NewWorker(driver, "q", Recommended()).Run(t.Context())
	if !core.IsSetup(err) || !strings.Contains(err.Error(), "add consumer.WithState") {
		t.Errorf("Run = %v", err)
	}
	cfg := configOf(t, driver, Recommended(), WithState(idleRedis(t), ""))
	if cfg.Tracking.Transport != stateTransport {
		t.Errorf("the records are on %s", cfg.Tracking.Transport)
	}
}

func TestRecommendedIsRefusedWithAConfigFile(t *testing.T) {
	_, err := LoadWorker("consumer.yaml", all.Transports(), Recommended())
	if !core.IsSetup(err) || !strings.Contains(err.Error(), "put retry, state and tracking into consumer.yaml") {
		t.Errorf("LoadWorker = %v", err)
	}
}
