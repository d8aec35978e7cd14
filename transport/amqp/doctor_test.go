package amqp

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport"
)

// diagnose returns the findings that did not pass, as text.
func (w *fixture) diagnose(d *Driver) (text string) {
	w.Helper()
	findings, err := d.Diagnose(w.Context(), binding(func(b *core.Binding) { b.Timeout = time.Minute }))
	testenv.Must(w.T, err)
	for _, f := range findings {
		if f.Severity == transport.SeverityOK {
			continue
		}
		if f.Consequence == "" || f.Fix == "" {
			w.Errorf("no consequence or fix: %+v", f)
		}
		text += fmt.Sprintf("%s %s: %s\n", f.Severity, f.Check, f.Message)
	}
	return text
}

func TestDoctorPassesAHealthyBrokerAndChangesNothing(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := managedFixture(t, release, Options{Exchange: "events", DelayTiers: longTiers.DelayTiers})
		before := w.diff(binding())
		if got := w.diagnose(w.driver()); got != "" || w.diff(binding()) != before {
			t.Errorf("empty vhost: findings %q, topology:\n%s", got, w.diff(binding()))
		}
		w.port()
		w.push(named("a"))
		if got := w.diagnose(w.driver()); got != "" {
			t.Errorf("findings: %s", got)
		}
		if left := w.drain(queue); len(left) != 1 || left[0].Redelivered {
			t.Errorf("the queue changed: %+v", left)
		}
	})
}

func TestDoctorFindsMisconfigurations(t *testing.T) {
	t.Parallel()
	for want, setUp := range map[string]func(*fixture){
		"data_loss policies: queue orders.delay: messages expire": func(w *fixture) { w.policy("^orders", `{"message-ttl":3000}`) },
		"data_loss policies: queue orders.delay.1h: x-overflow":   func(w *fixture) { w.policy("^orders", `{"overflow":"drop-head"}`) },
		"data_loss policies: queue orders: auto_delete": func(w *fixture) {
			w.options.Declare, w.options.Management = DeclareMissing, ""
			_, err := w.channel().QueueDeclare(queue, false, true, false, false, nil)
			testenv.Must(w.T, err)
		},
		"x-queue-type is classic (config: quorum)":         func(w *fixture) { w.declare(queue, nil) },
		"error topology: queue orders.dead does not exist": func(w *fixture) { w.options.Declare = DeclarePassive },
		"error plugin":             func(w *fixture) { w.options.Delay = DelayPlugin },
		"warning consumer_timeout": func(w *fixture) { w.options.Prefetch = 1000 },
		"warning management":       func(w *fixture) { w.options.Management = strings.Replace(w.options.Management, ":guest", ":wrong", 1) },
		"info policies":            func(w *fixture) { w.options.Management = "" },
		"warning clock": func(w *fixture) {
			api := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
				out.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
				io.WriteString(out, `{"exchange_types":[{"name":"direct"}]}`)
			}))
			w.Cleanup(api.Close)
			w.options.Management = api.URL
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			onReleases(t, func(t *testing.T, release testrabbit.Release) {
				w := managedFixture(t, release, longTiers)
				setUp(w)
				w.contains(w.diagnose(w.driver()), want)
			})
		})
	}
}

func TestDoctorNamesAMissingTopicPermission(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		options := longTiers
		options.Bindings = []Binding{{Exchange: "amq.topic", Key: "open.*"}, {Exchange: "amq.topic", Key: "closed.*"}}
		w := newFixture(t, release, options)
		limited := w.as(`.*`, `.*`, `.*`)
		w.vhost.Server.Ctl(t, "set_topic_permissions", "-p", w.vhost.Name, "limited-"+w.vhost.Name, "amq.topic", "^$", `^open\.`)
		w.contains(w.diagnose(limited), "error permissions: the user lacks read on topic closed.* of amq.topic\n")
	})
}

func TestDoctorNamesMissingPermissions(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, longTiers)
		w.contains(w.diagnose(w.as(`^orders($|\.de)`, `^orders`, `^orders\.`)),
			"error permissions: the user lacks configure on orders.dlx, read on orders, write on amq.default\n")
	})
}
