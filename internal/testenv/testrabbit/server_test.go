package testrabbit

import (
	"os"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

var rabbits Package

func TestMain(m *testing.M) { os.Exit(rabbits.Around(m).Run()) }

func eachRelease(t *testing.T, f func(t *testing.T, release Release)) {
	t.Parallel()
	for _, release := range []Release{V3, V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			f(t, release)
		})
	}
}

func TestServerIsBlockedKilledStoppedAndStartedAgain(t *testing.T) {
	eachRelease(t, func(t *testing.T, release Release) {
		s := Start(t, release)
		expectAlarmsBlock(t, s)
		publish(t, s.Connect(t), "kept")
		s.Sync(t)
		s.Kill()
		s.Restart(t)
		expectOne(t, s.Connect(t), "kept")
		s.Stop()
		s.Restart(t)
		expectOne(t, s.Connect(t), "kept")
	})
}

func TestVhostsAreApart(t *testing.T) {
	eachRelease(t, func(t *testing.T, release Release) {
		s := rabbits.Server(t, release)
		if again := rabbits.Server(t, release); again != s {
			t.Error("a second server was started")
		}
		a, b := s.Vhost(t), s.Vhost(t)
		publish(t, a.Connect(t), "jobs")
		ch := channel(t, b.Connect(t))
		if _, err := ch.QueueDeclarePassive("jobs", true, false, false, false, nil); err == nil {
			t.Error("the other vhost has the queue")
		}
	})
}

func TestConnectionsOfAVhostAreClosed(t *testing.T) {
	eachRelease(t, func(t *testing.T, release Release) {
		s := rabbits.Server(t, release)
		a, b := s.Vhost(t), s.Vhost(t)
		closed, other := a.Connect(t), b.Connect(t)
		notified := closed.NotifyClose(make(chan *amqp.Error, 1))
		a.CloseConnections(t)
		if err := <-notified; err == nil || err.Code != amqp.ConnectionForced {
			t.Errorf("closed with %v, want 320", err)
		}
		publish(t, other, "jobs")
	})
}

// expectAlarmsBlock raises and clears each alarm beside a connection that
// publishes.
func expectAlarmsBlock(t *testing.T, s *Server) {
	t.Helper()
	for _, alarm := range []func(testing.TB, bool){s.MemoryAlarm, s.DiskAlarm} {
		alarm(t, true)
		conn := s.Connect(t)
		blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 2))
		ch := channel(t, conn)
		if err := ch.PublishWithContext(t.Context(), "", "nowhere", false, false, amqp.Publishing{}); err != nil {
			t.Fatal(err)
		}
		if b := <-blocked; !b.Active {
			t.Error("the connection is not blocked")
		}
		alarm(t, false)
		if b := <-blocked; b.Active {
			t.Error("the connection is still blocked")
		}
	}
}

func channel(t *testing.T, conn *amqp.Connection) *amqp.Channel {
	t.Helper()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return ch
}

// publish puts one persistent message on a durable queue of this name and waits
// for its confirm.
func publish(t *testing.T, conn *amqp.Connection, queue string) {
	t.Helper()
	publishTo(t, conn, queue, nil)
}

func publishTo(t *testing.T, conn *amqp.Connection, queue string, args amqp.Table) {
	t.Helper()
	ch := channel(t, conn)
	if _, err := ch.QueueDeclare(queue, true, false, false, false, args); err != nil {
		t.Fatal(err)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	confirm, err := ch.PublishWithDeferredConfirmWithContext(t.Context(), "", queue, false, false,
		amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("body")})
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := confirm.WaitContext(t.Context()); !ok || err != nil {
		t.Fatalf("confirmed: %v, %v", ok, err)
	}
}

func expectOne(t *testing.T, conn *amqp.Connection, queue string) {
	t.Helper()
	q, err := channel(t, conn).QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if q.Messages != 1 {
		t.Fatalf("%d messages on %s, want 1", q.Messages, queue)
	}
}
