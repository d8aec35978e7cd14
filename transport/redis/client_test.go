package redis

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// publishTo publishes messages and returns the joined errors.
func publishTo(t *testing.T, d *Driver, b core.Binding, msgs ...core.Message) error {
	t.Helper()
	port, err := d.OpenPublisher(t.Context(), b)
	if err != nil {
		return err
	}
	return errors.Join(port.Publish(t.Context(), msgs)...)
}

func TestDriverFromARetryingClientDoesNotResend(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	proxy := w.proxied()
	grant(t, w.raw, "app", "on", ">secret", "~*", "+@all")
	var user atomic.Value
	client := goredis.NewClient(&goredis.Options{
		Addr: proxy.Addr(), MaxRetries: 5,
		CredentialsProvider: func() (string, string) { return "app", "secret" },
		OnConnect: func(ctx context.Context, c *goredis.Conn) error {
			user.Store(c.ACLWhoAmI(ctx).Val())
			return nil
		},
	})
	t.Cleanup(func() { _ = client.Close() })
	d, err := NewFromClient(client, Options{})
	if err != nil {
		t.Fatal(err)
	}
	proxy.LoseReplies("only-once", 1, nil)
	if err := publishTo(t, d, binding(), core.Message{Body: []byte("only-once")}); err == nil {
		t.Error("the lost reply was not reported")
	}
	if got := w.list(w.keys.Ready); len(got) != 1 || user.Load() != "app" {
		t.Errorf("stored %q as user %v", got, user.Load())
	}
	if err := errors.Join(d.Close(t.Context()), client.Ping(t.Context()).Err()); err != nil {
		t.Errorf("the client after the driver's Close: %v", err)
	}
}

func TestGoRedisSettingsInEveryTopology(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) (*Driver, error){
		"standalone": func(t *testing.T) (*Driver, error) {
			return NewFromOptions(&goredis.UniversalOptions{Addrs: []string{testredis.Start(t).Addr}, DB: 2}, Options{})
		},
		"cluster": func(t *testing.T) (*Driver, error) {
			return NewFromClient(testredis.StartCluster(t, false).Client(), Options{})
		},
		"sentinel": func(t *testing.T) (*Driver, error) {
			sentinels := testredis.StartSentinel(t)
			if _, err := NewFromClient(sentinels.Client(), Options{}); !setuperr.Is(err) {
				t.Errorf("NewFromClient with a Sentinel client: %v", err)
			}
			e, _ := broker.ParseURL(sentinels.URL())
			return NewFromOptions(&goredis.UniversalOptions{Addrs: e.Hosts, MasterName: e.Master}, Options{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, err := open(t)
			if err != nil {
				t.Fatal(err)
			}
			client := d.NewClient()
			t.Cleanup(func() { _ = errors.Join(client.Close(), d.Close(context.Background())) })
			if err := publishTo(t, d, binding(), core.Message{Body: []byte("x")}); err != nil {
				t.Fatal(err)
			}
			if n, err := client.LLen(t.Context(), "dq:ready:{orders}").Result(); n != 1 {
				t.Errorf("NewClient sees %d jobs: %v", n, err)
			}
		})
	}
}

func TestBindingWithoutAQueueIsRejected(t *testing.T) {
	t.Parallel()
	d := (&fixture{T: t, url: "redis://127.0.0.1"}).driver(Options{})
	if _, err := d.OpenPublisher(t.Context(), core.Binding{}); !setuperr.Is(err) {
		t.Errorf("got %v, want a setup error", err)
	}
}
