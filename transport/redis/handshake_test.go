package redis

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// When the handshake fails, go-redis sets no error on a pipeline's commands.
func TestPublishFailsWhenTheHandshakeFails(t *testing.T) {
	t.Parallel()
	plain, locked := testredis.Start(t), testredis.Start(t)
	raw := locked.Client()
	if err := raw.Do(t.Context(), "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-select").Err(); err != nil {
		t.Fatal(err)
	}
	cluster := testredis.StartCluster(t, false)
	for _, tt := range []struct{ name, url, answer string }{
		{"a wrong password", "redis://app:wrong@" + locked.Addr, "WRONGPASS"},
		{"SELECT is denied", "redis://app:secret@" + locked.Addr + "/1", "NOPERM"},
		{"an unknown database", "redis://" + plain.Addr + "/99", "DB index is out of range"},
		{"a wrong password on a Cluster", strings.Replace(cluster.URL(), "://", "://app:wrong@", 1), "WRONGPASS"},
	} {
		for _, replicas := range []int{0, 1} {
			d, err := Open(tt.url, Options{WaitReplicas: replicas})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = d.Close(t.Context()) })
			port, err := d.OpenPublisher(t.Context(), binding())
			if err != nil {
				t.Fatal(err)
			}
			for _, delay := range []time.Duration{0, time.Hour} {
				errs := port.Publish(t.Context(), []core.Message{{Body: []byte(job("a")), Delay: delay}})
				if len(errs) != 1 || !setuperr.Is(errs[0]) || !strings.Contains(errs[0].Error(), tt.answer) {
					t.Errorf("%s, delay %s, %d replicas: published with %v", tt.name, delay, replicas, errs)
				}
			}
		}
	}
}

func TestPublishFailsWhenSelectReturnsBusy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d, err := Open("redis://"+w.server.Addr+"/1", Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close(t.Context()) })
	port, err := d.OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	end := w.server.Busy()
	errs := port.Publish(t.Context(), []core.Message{{Body: []byte(job("a"))}})
	_, looked := d.Inspect(t.Context(), binding())
	end()
	if len(errs) != 1 || !strings.Contains(errs[0].Error(), "BUSY ") || !errors.Is(errs[0], core.ErrUnavailable) {
		t.Errorf("published with %v", errs)
	}
	if !errors.Is(looked, core.ErrUnavailable) {
		t.Errorf("inspected with %v", looked)
	}
}
