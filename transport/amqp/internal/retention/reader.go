package retention

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// ErrNoManagement means that policies were not checked, because only the management API
// shows them.
var ErrNoManagement = errors.New("the transport has no management URL")

// StatisticsLag is how long the management API may take to report a new queue's policy.
const StatisticsLag = 12 * time.Second

// Reader reads the effective settings of queues.
type Reader struct {
	Conn       *broker.Conn
	Management *management.Client // may be nil
	// Declared says that the queues were declared with the topology's arguments, so there
	// is no need to read them.
	Declared bool
	// Wait is how long to wait for statistics if the policy lists are inconclusive.
	Wait time.Duration
}

// Report is the result of Read.
type Report struct {
	Queues []Settings
	// PoliciesUnknown says why the settings may lack the effect of policies.
	PoliciesUnknown error
}

// Read returns the settings of queues, in their order. With the management API, a queue
// that does not exist yet gets the settings that it will have.
func (r Reader) Read(ctx context.Context, queues ...topology.Object) (Report, error) {
	report := Report{PoliciesUnknown: ErrNoManagement}
	if r.Management != nil {
		var err error
		report, err = r.ReadManagement(ctx, queues)
		if err == nil {
			return report, nil
		}
		report = Report{PoliciesUnknown: err}
	}
	major, _ := r.Conn.Version()
	for _, o := range queues {
		args, err := topology.Arguments(o.Arguments), error(nil)
		if !r.Declared || o.MayDiffer() {
			args, err = topology.Probe(r.Conn, o)
		}
		if err != nil && !errors.Is(err, topology.ErrArgumentsUnknown) {
			return report, err
		}
		s := Resolve(o.Name, major, args)
		s.Unknown = err
		report.Queues = append(report.Queues, s)
	}
	return report, nil
}

// ReadManagement is Read without the fallback to AMQP. It requires Management.
func (r Reader) ReadManagement(ctx context.Context, queues []topology.Object) (Report, error) {
	var report Report
	policies, err := r.Management.Policies(ctx)
	if err != nil {
		return report, err
	}
	major, _ := r.Conn.Version()
	deadline := time.Now().Add(r.Wait)
	for _, o := range queues {
		args := topology.Arguments(o.Arguments)
		if applied, certain := policies.Match(o.Name, args.Type()); certain && r.Declared && !o.MayDiffer() {
			report.Queues = append(report.Queues, Resolve(o.Name, major, args, applied...))
			continue
		}
		q, err := r.Management.Queue(ctx, o.Name)
		if q.Name != "" {
			args = ArgumentsOf(q)
		}
		applied, certain := policies.Match(o.Name, args.Type())
		var backoff broker.Backoff
		for err == nil && !certain && q.Name != "" && q.Effective == nil && time.Now().Before(deadline) && backoff.Wait(ctx) {
			q, err = r.Management.Queue(ctx, o.Name)
		}
		if err != nil {
			return report, err
		}
		if !certain {
			switch {
			case q.Effective != nil:
				applied = policies.Reported(q)
			case q.Name == "" && !policies.Listed():
				// This happens with a URL that answers 404 to everything.
				return report, fmt.Errorf("the management API shows neither queue %q nor any policy list", o.Name)
			default:
				report.PoliciesUnknown = fmt.Errorf("the management API has no statistics for queue %q", o.Name)
			}
		}
		report.Queues = append(report.Queues, Resolve(o.Name, major, args, applied...))
	}
	return report, nil
}

// ArgumentsOf returns the arguments and flags with which q was declared.
func ArgumentsOf(q management.Queue) topology.Arguments {
	args := topology.Arguments{"x-queue-type": q.Type}
	maps.Copy(args, q.Arguments)
	if !q.Durable {
		args["durable"] = false
	}
	if q.AutoDelete {
		args["auto_delete"] = true
	}
	return args
}

// Losses lists the losses of all queues.
func (r Report) Losses(t topology.Topology, vhost string) []Loss {
	var losses []Loss
	for _, s := range r.Queues {
		losses = append(losses, s.Losses(t, vhost)...)
	}
	return losses
}

// Of returns the settings of one of the queues that were read.
func (r Report) Of(queue string) Settings {
	return r.Queues[slices.IndexFunc(r.Queues, func(s Settings) bool { return s.Queue == queue })]
}
