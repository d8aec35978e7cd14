package amqp

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// start declares the job and dead-letter queues with these arguments, opens a source and returns
// its startup messages.
func (w *fixture) start(work, dead amqp091.Table, accept ...string) (warnings string, err error) {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	if _, err := ch.QueueDeclare(queue, true, false, false, false, work); err != nil {
		w.Fatal(err)
	}
	w.declareDead(dead)
	var log bytes.Buffer
	n := &recorder{}
	s, err := w.driver().OpenSource(w.Context(), binding(func(b *core.Binding) {
		b.Accept, b.Logger = accept, slog.New(slog.NewTextHandler(&log, nil))
	}), n)
	if err == nil {
		w.close(s.(*source))
	}
	return log.String() + n.risks(), err
}

func TestLossyDeadQueueIsRefusedAtStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dead    amqp091.Table
		wantErr string // "" for success
	}{
		"time to live":      {amqp091.Table{"x-queue-type": "quorum", "x-message-ttl": int64(3_600_000)}, "x-message-ttl drops them after 1h0m0s"},
		"expires":           {amqp091.Table{"x-expires": int64(60_000)}, "x-expires"},
		"length":            {amqp091.Table{"x-queue-type": "quorum", "x-max-length": int64(100)}, "x-max-length: 100 drops the oldest"},
		"bytes, drop-head":  {amqp091.Table{"x-max-length-bytes": int64(1 << 20), "x-overflow": "drop-head"}, "x-max-length-bytes"},
		"length, rejecting": {amqp091.Table{"x-queue-type": "quorum", "x-max-length": int64(100), "x-overflow": "reject-publish", "x-delivery-limit": int64(1_000_000)}, ""},
		"plain":             {nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			work := amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int64(1_000_000)}
			for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
				w := newFixture(t, release, Options{Declare: DeclarePassive})
				_, err := w.start(work, c.dead)
				if c.wantErr == "" && err != nil {
					t.Errorf("%s: refused: %v", release, err)
				}
				if c.wantErr == "" {
					continue
				}
				if err == nil || !setuperr.Is(err) || !strings.Contains(err.Error(), c.wantErr) || !strings.Contains(err.Error(), deadQueue) {
					t.Errorf("%s: the error is %v, want one with %q", release, err, c.wantErr)
				}
				w = newFixture(t, release, Options{Declare: DeclarePassive})
				if warnings, err := w.start(work, c.dead, "retention"); err != nil || !strings.Contains(warnings, c.wantErr) {
					t.Errorf("%s: with accept: [retention]: %v, says %s", release, err, warnings)
				}
			}
		})
	}
}

func TestLowDeliveryLimitIsReportedAtStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		release testrabbit.Release
		work    amqp091.Table
		warned  bool
	}{
		"4.0, no limit, no target":       {testrabbit.V4, amqp091.Table{"x-queue-type": "quorum"}, true},
		"4.0, a target":                  {testrabbit.V4, amqp091.Table{"x-queue-type": "quorum", "x-dead-letter-exchange": "somewhere"}, false},
		"4.0, classic":                   {testrabbit.V4, nil, false},
		"3.10, no limit":                 {testrabbit.V3, amqp091.Table{"x-queue-type": "quorum"}, false},
		"3.10, a limit without a target": {testrabbit.V3, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int64(20)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, c.release, Options{Declare: DeclarePassive})
			warnings, err := w.start(c.work, nil)
			if err != nil {
				t.Fatal(err)
			}
			if warned := strings.Contains(warnings, "drops a job") && strings.Contains(warnings, "queue orders:"); warned != c.warned {
				t.Errorf("warned: %v, want %v; it says: %s", warned, c.warned, warnings)
			}
		})
	}
}
