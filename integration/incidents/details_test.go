package incidents

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// customer is a plain word, so no masking can tell it from the rest of an error.
const customer = "Fenwick"

var errCustomer = errors.New("the card of " + customer + " has expired")

// publishFor publishes jobs whose ids and tenant name the customer.
func (s *site) publishFor(jobs int) {
	for i := range jobs {
		job := newJob("pay")
		job.Job.ID = fmt.Sprint(customer, "-", i)
		testenv.Must(s.t, job.Job.Meta.Set("tenant", customer))
		testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(s.ctx, "shop", []core.Outgoing{job})...))
	}
}

func (s *site) postsNameCustomer(kind string) bool {
	return slices.ContainsFunc(s.chat.all(), func(m message) bool { return m.Kind == kind && strings.Contains(m.body, customer) })
}

// everyValue is a notify.body with all that a template can use.
func everyValue() string {
	var members []string
	for _, name := range config.NotifyValues {
		members = append(members, fmt.Sprintf(`"%s": "{{.%[1]s}}"`, name))
	}
	return "body: '{" + strings.Join(members, ", ") + "}', "
}

func TestPostsNameNoCustomerUnlessDetailsAreOn(t *testing.T) {
	hang := func(ctx context.Context, _ *core.Job) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for kind, c := range map[string]struct {
		keys    string
		handler core.Handler
	}{
		"jobs_dead":    {"", failWith(core.Fail(errCustomer))},
		"jobs_failing": {"", failWith(errCustomer)},
		"breaker_open": {"circuit_breaker: {by: meta.tenant}", failWith(errors.New("HTTP 503"))},
		"old_backlog":  {"backlog_warning: 1m, handler_timeout: 0s, shutdown_timeout: 1s, concurrency_limit: {limit: 1, by: meta.tenant}", hang},
		"paused":       {"rate_limit: {limit: 1, per: 1h, by: meta.tenant}", failWith(nil)},
	} {
		for name, settings := range map[string]string{"default": "", "template": everyValue(), "details": "details: true, "} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				prepare := func(s *site) {
					s.handlers["pay"] = c.handler
					s.Config = strings.Replace(s.Config, "notify: {", "notify: {dashboard: 'https://jobs.test', "+settings, 1)
				}
				onSite(t, onTables, []process{{name: "shop", keys: c.keys}}, prepare, func(s *site) {
					s.publishFor(30)
					if kind == "paused" {
						sim.Advance(10 * time.Second)
						_, err := s.operator.Fleet.Pause(s.ctx, "shop")
						testenv.Must(s.t, err)
					}
					s.await(4*time.Minute, kind+" is posted", func() bool { return s.chat.count("opened", kind) > 0 })
					if s.postsNameCustomer(kind) != (name == "details") {
						s.t.Errorf("the chat has %#v", s.chat.all())
					}
				})
			})
		}
	}
}

func TestAnIncidentThatOpenedWithDetailsEndsWithoutThem(t *testing.T) {
	t.Parallel()
	prepare := func(s *site) {
		s.handlers["pay"] = failWith(core.Fail(errCustomer))
		s.Config = strings.Replace(s.Config, "notify: {", "notify: {details: true, ", 1)
	}
	onSite(t, onTables, []process{{name: "shop"}}, prepare, func(s *site) {
		s.publishFor(1)
		sim.Advance(time.Minute)
		s.expectPosts("opened warning", customer)
		s.stopHosts()
		s.Config = strings.Replace(s.Config, "details: true, ", "", 1)
		s.start(s.usual...)
		sim.Advance(20 * time.Minute)
		s.expectPosts("opened warning, ended warning")
		if end := s.chat.all()[1]; strings.Contains(end.body, customer) {
			s.t.Errorf("the end is %s", end.body)
		}
	})
}
