package consumer

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/wiring"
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
	service, err := wiring.ServiceOf(client)
	if err != nil {
		t.Fatal(err)
	}
	return service.Config()
}

func TestGoAndTheConfigOfInitHaveOneSetOfDefaults(t *testing.T) {
	options := config.Options{Transports: all.Transports(), LookupEnv: func(string) (string, bool) { return "", false }}
	file, err := config.Parse("consumer.yaml", scaffold.RootConfig(), options)
	if err != nil {
		t.Fatal(err)
	}
	cfg := configOf(t, idleRedis(t))
	policy := cfg.Process("q").Retry.WithDefaults()
	for _, p := range append(file.Processes, cfg.Process("q")) {
		if p.Retry.WithDefaults() != policy || p.FailUnregistered || p.RetryUnregistered || p.SkipUnregistered {
			t.Errorf("%s has %+v, want %+v and a wait for handlers", p.Name, p.Spec, policy)
		}
	}
	if cfg.State.Transport != driverTransport || cfg.Tracking.Transport != driverTransport || file.Tracking.MaxComplete != 100_000 {
		t.Errorf("the stores are %+v and %+v, and in the file %+v", cfg.State, cfg.Tracking, file.Tracking)
	}
	var total time.Duration
	for n := 1; n < policy.MaxAttempts; n++ {
		total += policy.Delay(n, nil, 0)
	}
	if total < 48*time.Hour || policy.Delay(1, nil, 1) > 2*time.Second {
		t.Errorf("the retries start after %s and last for %s", policy.Delay(1, nil, 1), total)
	}
}

func TestARetryFieldThatIsNotSetKeepsItsDefault(t *testing.T) {
	queue := QueueConfig{Retry: RetryPolicy{BaseDelay: 2 * time.Second}, RetryTypes: map[string]RetryPolicy{"a": {BaseDelay: NoDelay, Jitter: NoJitter}}}
	want := core.DefaultRetryPolicy()
	want.BaseDelay = 2 * time.Second
	wantOfType := want
	wantOfType.BaseDelay = 0
	wantOfType.Jitter = 0
	if p := configOf(t, idleRedis(t), WithQueue("q", queue)).Process("q"); p.Retry != want || p.RetryTypes[0].Policy != wantOfType {
		t.Errorf("the retries are %+v and %+v", p.Retry, p.RetryTypes)
	}
}

func TestOptionsChooseTheStores(t *testing.T) {
	other := drivertest.NewMemory(drivertest.Shape{}).Open()
	withState, withRecords := WithState(idleRedis(t), ""), WithTracking(tracking.NewMemoryStore(), tracking.Options{})
	const off, given = "off", ""
	for name, test := range map[string]struct {
		driver         core.Driver
		options        []Option
		state, records string
	}{
		"WithState on Redis":          {idleRedis(t), []Option{withState}, stateTransport, driverTransport},
		"another broker":              {other, nil, off, off},
		"WithState on another broker": {other, []Option{withState, Recommended()}, stateTransport, stateTransport},
		"WithoutStores":               {idleRedis(t), []Option{WithoutStores()}, off, off},
		"only the state":              {other, []Option{withState, WithoutStores()}, stateTransport, off},
		"only the records":            {idleRedis(t), []Option{WithoutStores(), withRecords}, off, given},
		"both in memory":              {other, []Option{Recommended(), WithMemoryState(), withRecords}, given, given},
	} {
		cfg := configOf(t, test.driver, test.options...)
		state := cmp.Or(cfg.State, &config.State{Transport: off}).Transport
		records := cmp.Or(cfg.Tracking, &config.Tracking{Transport: off}).Transport
		if state != test.state || records != test.records {
			t.Errorf("%s: the state is on %q, and the records are on %q", name, state, records)
		}
	}
}

func TestRecommendedRefusesToStartWithoutTheStores(t *testing.T) {
	path := filepath.Join(t.TempDir(), "consumer.yaml")
	err := os.WriteFile(path, []byte("transports: {r: {url: 'redis://127.0.0.1:1'}}\nprocesses: {p: {transport: r, queue: q}}"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	_, fileErr := LoadWorker(path, all.Transports(), Recommended())
	_, conflict := LoadClient(path, all.Transports(), WithoutStores())
	for want, err := range map[string]error{
		"add consumer.WithState":       NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "q", Recommended()).Run(t.Context()),
		"remove one of the options":    NewWorker(idleRedis(t), "q", Recommended(), WithoutStores()).Run(t.Context()),
		"put state and tracking into":  fileErr,
		"leave state and tracking out": conflict,
	} {
		if !setuperr.Is(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
