package nats

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/deadletter"
)

func TestConformance(t *testing.T) {
	url := startServer(t)
	observer := New(url)
	t.Cleanup(func() { observer.Close(t.Context()) })
	drivertest.Run(t, harness{url, observer})
}

// startServer runs a real nats-server in this process and returns its URL.
func startServer(t *testing.T) string {
	t.Helper()
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("nats-server did not start")
	}
	return s.ClientURL()
}

type harness struct {
	url      string
	observer *Driver
}

func (harness) Binding(testing.TB) core.Binding {
	return core.Binding{Queue: rand.Text(), Options: Options{AckWait: 2 * time.Second, Replicas: 1}}
}

func (harness) Limits() drivertest.Limits {
	return drivertest.Limits{Late: 2 * time.Second, Recovery: 3 * time.Second, Patience: 30 * time.Second}
}

func (h harness) Open(testing.TB) core.Driver { return New(h.url) }

// Crash closes the connection, so the driver cannot requeue anything.
func (harness) Crash(t testing.TB, d core.Driver) { d.Close(t.Context()) }

// Held reports jobs in flight as ready, because the stream does not tell them apart.
func (h harness) Held(t testing.TB, b core.Binding) drivertest.Held {
	q, err := h.observer.openQueue(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	var held drivertest.Held
	for next := uint64(1); ; {
		m, err := q.stream.GetMsg(t.Context(), next, jetstream.WithGetMsgSubject(q.prefix+"*"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return held
		}
		if err != nil {
			t.Fatal(err)
		}
		switch m.Subject {
		case q.prefix + ready:
			held.Ready = append(held.Ready, m.Data)
		case q.prefix + delayed:
			held.Delayed = append(held.Delayed, m.Data)
		case q.prefix + dead:
			held.Dead = append(held.Dead, deadletter.Read(m.Data).Record)
		}
		next = m.Sequence + 1
	}
}
