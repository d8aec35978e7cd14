package amqp

import (
	"context"
	"errors"
	"log/slog"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// lawsOf are the named arguments of a queue as they work: what it was declared with
// and, where the management API is known, what policies add to that. Without it
// policies are not seen. errUntold: nobody tells.
func (d *Driver) lawsOf(ctx context.Context, t topology, c *broker.Conn, log *slog.Logger, queue string, names ...string) (arguments, error) {
	args, err := t.argumentsOf(c, queue, names...)
	if d.management == nil || err != nil && !errors.Is(err, errUntold) {
		return args, err
	}
	declared, policy, asked := d.management.laws(ctx, queue)
	if asked != nil {
		log.Warn("what policies say of a queue is not known", "queue", queue, "error", asked)
		return args, err
	}
	if err != nil {
		args = declared
	}
	return args.under(policy), nil
}

// laws are a queue's arguments, and what its policies set, named as arguments. A
// policy is seen some seconds after it was made.
func (m *management) laws(ctx context.Context, queue string) (declared, policy arguments, err error) {
	var q struct {
		Arguments map[string]any `json:"arguments"`
		Policy    map[string]any `json:"effective_policy_definition"`
	}
	if err := m.get(ctx, &q, "queues", m.vhost, queue); err != nil {
		return nil, nil, err
	}
	declared, policy = arguments{}, arguments{}
	for name, value := range q.Arguments {
		declared[name] = whole(value)
	}
	for name, value := range q.Policy {
		policy["x-"+name] = whole(value)
	}
	return declared, policy, nil
}

// whole is a JSON value with its number as an argument has it.
func whole(value any) any {
	if n, ok := value.(float64); ok {
		return int64(n)
	}
	return value
}

// under is what holds where a policy sets an argument too: the smaller number, else
// the argument.
func (a arguments) under(policy arguments) arguments {
	for name, value := range policy {
		own, set := a[name]
		n, isNumber := own.(int64)
		if most, both := value.(int64); !set || isNumber && both && most < n {
			a[name] = value
		}
	}
	return a
}
