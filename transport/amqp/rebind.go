package amqp

import (
	"context"
	"fmt"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

const (
	// bindingCheck labels the risks in logs and metrics.
	bindingCheck = "binding"
	// bindsPerRiskCheck makes the rounds frequent, because the broker drops messages until the next one.
	bindsPerRiskCheck = 6
)

// watchedBinding is a subscription to an exchange. Deleting the exchange deletes the binding, and the broker
// tells no consumer of that.
type watchedBinding struct {
	topology.Object
	mayBind   bool
	missingAt time.Time
}

// watchBindings restores and reports missing bindings until ctx ends.
func (s *source) watchBindings(ctx context.Context) {
	var watched []*watchedBinding
	for _, o := range s.topology.Subscriptions() {
		watched = append(watched, &watchedBinding{Object: o, mayBind: s.topology.Creates(o)})
	}
	for len(watched) > 0 && wait.Sleep(ctx, s.driver.riskInterval/bindsPerRiskCheck) {
		s.findMissing(ctx, watched)
		var risks []snapshot.Risk
		for _, b := range watched {
			s.bindAgain(ctx, b)
			// A gap that has been closed stays in the report for a while, so that a scrape sees it.
			if time.Since(b.missingAt) < s.driver.riskInterval {
				risks = append(risks, b.risk())
			}
		}
		riskcheck.Report(s.health.notices, bindingCheck, risks)
	}
}

// findMissing accepts any key, because the owner of a queue may have bound it with another pattern.
func (s *source) findMissing(ctx context.Context, watched []*watchedBinding) {
	if s.driver.management == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, broker.CallTimeout)
	defer cancel()
	existing, err := s.driver.management.Bindings(ctx, s.topology.Queue)
	if err != nil { // watchPolicies reports a failing API.
		return
	}
	for _, b := range watched {
		if !slices.ContainsFunc(existing, func(e management.Binding) bool { return e.Exchange == b.Route.Exchange }) {
			b.missingAt = time.Now()
		}
	}
}

// bindAgain changes nothing if the binding exists. The source reports a lost connection itself.
func (s *source) bindAgain(ctx context.Context, b *watchedBinding) {
	if !b.mayBind {
		return
	}
	c, err := s.consuming.Wait(ctx)
	if err != nil {
		return
	}
	// A call on a silent connection ends only when that is closed, which follows the end of the monitors.
	bound := make(chan error, 1)
	go func() { bound <- b.Bind(c) }()
	select {
	case err = <-bound:
	case <-ctx.Done():
	}
	if broker.IsNotFound(err) {
		b.missingAt = time.Now()
	}
	// Each refusal is an error in the broker's log.
	b.mayBind = broker.Code(err) != amqp091.AccessRefused
}

func (b *watchedBinding) risk() snapshot.Risk {
	fix := "ask the exchange's owner to send the missed messages again"
	if !b.mayBind {
		fix = "bind the queue with consumer topology apply, and " + fix
	}
	return snapshot.Risk{
		Object:  fmt.Sprintf("binding %s -> %s", b.Route.Exchange, b.Name),
		Problem: "it was found missing, as after a deletion of the exchange, and the queue gets no messages without it",
		Fix:     fix,
	}
}
