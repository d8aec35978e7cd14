package amqp

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// managedFixture returns a fixture whose drivers have a management URL.
func managedFixture(t *testing.T, release testrabbit.Release, o Options) *fixture {
	t.Helper()
	w := newFixture(t, release, o)
	w.options.Management = w.vhost.Server.Management()
	return w
}

// put writes a resource of the management API.
func (w *fixture) put(path, body string) {
	w.Helper()
	request, err := http.NewRequestWithContext(w.Context(), http.MethodPut, w.vhost.Server.Management()+"/api/"+path, strings.NewReader(body))
	testenv.Must(w.T, err)
	request.Close = true
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	testenv.Must(w.T, err)
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		w.Fatalf("PUT %s: %s", path, response.Status)
	}
}

// policy sets the user policy "limits".
func (w *fixture) policy(pattern, definition string) { w.setPolicy("policies", pattern, definition) }

func (w *fixture) setPolicy(kind, pattern, definition string) {
	w.Helper()
	w.put(kind+"/"+w.vhost.Name+"/limits", fmt.Sprintf(`{"pattern":%q,"apply-to":"queues","definition":%s}`, pattern, definition))
}

// risks returns the last report as text.
func (e *recorder) risks() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var text strings.Builder
	for _, ev := range e.events {
		if ev.Kind == eventkind.Risks {
			text.Reset()
			for _, r := range ev.Risks {
				fmt.Fprintf(&text, "%s: %s; %s\n", r.Object, r.Problem, r.Fix)
			}
		}
	}
	return text.String()
}

func logTo(log io.Writer) func(*core.Binding) {
	return func(b *core.Binding) { b.Logger = slog.New(slog.NewTextHandler(log, nil)) }
}

func TestLossyDeadQueuePolicyIsRefusedOnFirstStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ kind, pattern, definition, want string }{
		"length":             {"policies", `^orders`, `{"max-length":3}`, "x-max-length: 3"},
		"ttl":                {"policies", `^orders`, `{"message-ttl":60000}`, "x-message-ttl"},
		"expires":            {"policies", `^orders`, `{"expires":600000}`, "x-expires"},
		"reject-publish-dlx": {"policies", `dead$`, `{"max-length":3,"overflow":"reject-publish-dlx"}`, "x-max-length: 3"},
		"operator":           {"operator-policies", `.*`, `{"max-length":3}`, "clear_operator_policy"},
		"lookahead":          {"policies", `^(?!amq\.)`, `{"max-length":3}`, "clear_policy"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onReleases(t, func(t *testing.T, release testrabbit.Release) {
				w := managedFixture(t, release, longTiers)
				w.setPolicy(c.kind, c.pattern, c.definition)
				w.contains(w.refused(), `"orders.dead"`, `policy "limits"`, c.want)
			})
		})
	}
}

// Hosted plans give the application a user without the administrator tag.
func TestPoliciesAreCheckedWithAnUnprivilegedUser(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := managedFixture(t, release, longTiers)
		w.options.Management = strings.Replace(w.options.Management, "guest:guest@", "", 1) + "/#/queues"
		d := w.as(".*", ".*", ".*")
		w.put("users/limited-"+w.vhost.Name, `{"password":"secret","tags":"management"}`)
		w.setPolicy("operator-policies", ".*", `{"max-length":10000,"expires":2419200000}`)
		_, n := w.openOn(d, func(b *core.Binding) { b.Accept = []string{"retention"} })
		w.contains(n.risks(), "queue orders.delay: x-max-length: 10000", "queue orders: x-expires", "operator_policy")
	})
}

func TestPolicyAddedLaterIsReportedByWorkersAndPublishers(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := managedFixture(t, release, longTiers)
		d := w.driver()
		d.riskInterval = 200 * time.Millisecond
		_, n := w.openOn(d)
		if n.count(eventkind.Risks) == 0 || n.risks() != "" {
			t.Fatalf("want an empty report at start, got %q", n.risks())
		}
		w.policy(`^orders\.delay`, `{"message-ttl":3000}`)
		want := []string{"queue orders.delay", "x-message-ttl drops them after 3s", "rabbitmqctl clear_policy -p '" + w.vhost.Name + "' 'limits'"}
		eventually(t, "the policy is reported", func() bool { return n.risks() != "" })
		w.contains(n.risks(), want...)

		var log bytes.Buffer
		p, err := d.OpenPublisher(t.Context(), binding(logTo(&log)))
		testenv.Must(w.T, err)
		testenv.Must(w.T, p.Close(t.Context()))
		w.contains(log.String(), want...)
		w.open() // still starts

		w.policy(`^other`, `{"message-ttl":3000}`)
		eventually(t, "the report is cleared", func() bool { return n.risks() == "" })
	})
}

func TestDelayedJobsSurviveAnExpiresPolicy(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{12 * time.Second}})
		s, _ := w.open()
		w.policy(`^orders\.delay`, `{"expires":5000}`)
		due := w.delayed(w.port(), slices.Repeat([]time.Duration{12 * time.Second}, 3)...)
		t.Log("late by", w.lateness(w.arrivals(s, len(due), 12*time.Second+waitTimeout), due))
	})
}

func TestPolicyOverridesDeadQueueArguments(t *testing.T) {
	t.Parallel()
	w := managedFixture(t, testrabbit.V4, Options{Declare: DeclareMissing, DelayTiers: longTiers.DelayTiers})
	w.declareDead(amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": -1, "x-max-length": 5, "x-overflow": "reject-publish"})
	w.pushDead(3)
	w.policy(`dead$`, `{"delivery-limit":3,"overflow":"drop-head"}`)
	w.contains(w.refused(), "x-max-length: 5 drops")
	for range 6 {
		_, err := idsOf(t.Context(), w.deadLetters())
		w.contains(fmt.Sprint(err), "x-delivery-limit is 3")
	}
	eventually(t, "all dead letters remain", func() bool { return w.ready(deadQueue) == 3 })
}

func TestMissingManagementURLIsLoggedOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, longTiers)
	var log bytes.Buffer
	d := w.driver()
	w.openOn(d, logTo(&log))
	w.openOn(d, logTo(&log))
	if n := strings.Count(log.String(), "policies that delete jobs are not checked"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, &log)
	}
}
