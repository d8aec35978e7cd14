package amqp

import (
	"context"
	"strings"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
)

// checkNames reports whether the other checks may look at the process's own objects.
func (d *doctor) checkNames() bool {
	t := d.topology
	err := t.CheckOwnership(d.conn)
	if setuperr.Is(err) {
		d.add("names", transport.SeverityError, err.Error(), "the process does not start", "set own_prefix")
		return false
	}
	// A queue with bindings is the process's own, although its messages are other programs'.
	if t.Foreign && len(t.Bindings) == 0 && strings.HasPrefix(t.Jobs(), t.Queue+".") {
		d.findings = append(d.findings, ownprefix.UnderProducerFinding(t.Jobs(), "queue "+t.Queue))
	}
	return true
}

// checkStranded finds the jobs that stay behind when another program takes its queue back.
func (d *doctor) checkStranded(context.Context) error {
	t := d.topology
	if !t.Foreign {
		return nil
	}
	names := []string{t.Jobs()}
	for _, o := range t.DelayQueues() {
		names = append(names, o.Name)
	}
	var jobs int64
	var where []string
	for _, name := range names {
		q, err := broker.QueueState(d.conn, name)
		if err != nil || q.Consumers > 0 {
			return err
		}
		if q.Messages > 0 {
			jobs += int64(q.Messages)
			where = append(where, name)
		}
	}
	if jobs > 0 {
		d.findings = append(d.findings, ownprefix.StrandedFinding(jobs, strings.Join(where, ", ")))
	}
	return nil
}
