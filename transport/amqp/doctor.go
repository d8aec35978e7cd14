package amqp

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

var _ transport.Diagnoser = (*Driver)(nil)

// maxClockOffset allows for the HTTP Date header, which has whole seconds and is cached.
const maxClockOffset = 3 * time.Second

// Diagnose implements transport.Diagnoser. Policies, plugins and the clock are checked only
// with a management URL.
func (d *Driver) Diagnose(ctx context.Context, b core.Binding) ([]transport.Finding, error) {
	doc := &doctor{driver: d, binding: b}
	err := d.connected(ctx, b, "doctor", func(c *broker.Conn, t topology.Topology) error {
		doc.conn = c
		doc.topology = t
		doc.pass("connection", fmt.Sprintf("logged in to vhost %q at %s", d.dialer.Endpoint.Vhost, c.Host))
		if t.IsTopic {
			doc.run(ctx, "topology", doc.checkExchange)
			doc.run(ctx, "permissions", doc.checkPermissions)
			return nil
		}
		doc.checkVersion()
		doc.checkManagement(ctx)
		if !doc.checkNames() {
			return nil
		}
		doc.run(ctx, "retries", doc.checkStranded)
		doc.run(ctx, "topology", doc.checkTopology)
		doc.run(ctx, "bindings", doc.checkBindings)
		doc.run(ctx, "policies", doc.checkPolicies)
		doc.checkDelays()
		// This check comes last, because it publishes, and during an alarm that blocks the connection.
		doc.run(ctx, "permissions", doc.checkPermissions)
		return nil
	})
	return doc.findings, err
}

// doctor collects the findings of one Diagnose.
type doctor struct {
	driver     *Driver
	binding    core.Binding
	topology   topology.Topology
	conn       *broker.Conn
	management *management.Client // nil unless the API works
	declared   []topology.Object  // the objects that a worker will declare
	findings   []transport.Finding
}

func (d *doctor) add(check string, severity transport.Severity, text, consequence, fix string) {
	d.findings = append(d.findings, transport.Finding{Check: check, Severity: severity, Message: text, Consequence: consequence, Fix: fix})
}

// pass records that a check passed, unless it already has a finding.
func (d *doctor) pass(check, text string) {
	if !slices.ContainsFunc(d.findings, func(f transport.Finding) bool { return f.Check == check }) {
		d.add(check, transport.SeverityOK, text, "", "")
	}
}

func (d *doctor) run(ctx context.Context, name string, check func(context.Context) error) {
	if err := check(ctx); err != nil {
		d.add(name, transport.SeverityError, err.Error(), "the check could not finish, and workers may fail in the same way", "see the broker's log, then run doctor again")
	}
}

func (d *doctor) checkVersion() {
	major, minor := d.conn.Version()
	server := fmt.Sprintf("%v %v", d.conn.AMQP.Properties["product"], d.conn.AMQP.Properties["version"])
	if major < 3 || (major == 3 && minor < 10) {
		d.add("version", transport.SeverityWarning, server+" is not supported", "delay tiers need at-least-once dead-lettering", "use RabbitMQ 3.10 or later")
	}
	if err := core.CheckCapabilities(d.binding, capabilities(d.topology, major, minor), server); err != nil {
		d.add("version", transport.SeverityError, err.Error(), "the process does not start", "change the setting or upgrade the server")
	}
	d.pass("version", server)
}

func (d *doctor) checkManagement(ctx context.Context) {
	if d.driver.management == nil {
		return // checkPolicies reports it
	}
	before := time.Now()
	overview, err := d.driver.management.Overview(ctx)
	if err != nil {
		d.add("management", transport.SeverityWarning, err.Error(), "policies are not checked and stats are incomplete", "enable the rabbitmq_management plugin and correct the management URL")
		return
	}
	d.management = d.driver.management
	d.pass("management", "the management API answers")
	if d.topology.Delay == topology.DelayPlugin && !slices.Contains(overview.ExchangeTypes, management.ExchangeType{Name: topology.PluginExchangeType}) {
		d.add("plugin", transport.SeverityError, "amqp.delay is plugin, but the server has no delayed-message exchange", "the process does not start", "set amqp.delay: tiers; the delayed-message plugin is archived")
	}
	if overview.Time.IsZero() {
		return
	}
	if offset := max(before.Sub(overview.Time), time.Until(overview.Time)); offset > maxClockOffset {
		d.add("clock", transport.SeverityWarning, fmt.Sprintf("this host's clock differs from the broker's by %s", offset.Round(time.Second)),
			"delayed jobs run early or late if publishers and workers disagree on the time", "synchronise all hosts with NTP")
	}
	d.pass("clock", fmt.Sprintf("within %s of the broker's", maxClockOffset))
}

func (d *doctor) checkTopology(ctx context.Context) error {
	t := d.topology
	states, err := differ{d.conn, d.management, t}.diff(ctx)
	if err != nil {
		return err
	}
	for i, o := range t.Objects() {
		name, missing := o.Kind+" "+states[i].Name, states[i].State == transport.ObjectMissing
		switch {
		case states[i].State == transport.ObjectDifferent:
			d.add("topology", transport.SeverityError, name+": "+states[i].Detail, "the process does not start",
				"set the process's format if another program's messages are in the queue; otherwise set amqp.declare: missing, or change amqp.queue_type and amqp.arguments to match")
		case t.Creates(o) && (missing || (t.Mode == topology.Auto && !o.MayDiffer())):
			d.declared = append(d.declared, o)
		case missing && o.Awaited():
			d.add("topology", transport.SeverityError, name+" does not exist", "the process gets no messages from it, and waits for it if it declares bindings",
				"start the exchange's owner, correct the name, or give the binding a type")
		case missing && o.Kind == topology.KindBinding && len(t.Bindings) > 0:
			d.add("topology", transport.SeverityError, name+" does not exist", "its messages do not reach the queue", "run consumer topology apply, or set amqp.declare: missing")
		case missing && o.Kind == topology.KindQueue && o.External:
			d.add("topology", transport.SeverityError, name+" does not exist", "the process does not start", "create it, or set amqp.delay: tiers")
		case missing && (o.Kind == topology.KindQueue || (o.Kind == topology.KindExchange && o.External)):
			d.add("topology", transport.SeverityError, name+" does not exist", "jobs cannot be consumed or stored", "run consumer topology apply, or set amqp.declare: missing")
		}
	}
	d.pass("topology", "queues and exchanges are usable or will be created at start")
	return nil
}

func (d *doctor) checkPolicies(ctx context.Context) error {
	const unnoticed = "a setting that deletes jobs would go unnoticed"
	report, err := retention.Reader{Conn: d.conn, Management: d.management, Wait: retention.StatisticsLag}.Read(ctx, d.topology.Queues()...)
	if err != nil {
		return err
	}
	for _, loss := range report.Losses(d.topology, d.driver.dialer.Endpoint.Vhost) {
		severity, consequence := transport.SeverityDataLoss, "the broker can delete jobs in this queue"
		if loss.Queue == d.topology.Dead && acceptsLoss(d.binding) {
			severity, consequence = transport.SeverityInfo, "the broker can delete dead letters, as accept: [retention] allows"
		}
		d.add("policies", severity, loss.Object+": "+loss.Problem, consequence, loss.Fix)
	}
	for _, risk := range report.Doubts(d.driver.dialer.Endpoint.Vhost) {
		d.add("policies", transport.SeverityWarning, risk.Object+": "+risk.Problem, "the broker may hold back jobs in this queue", risk.Fix)
	}
	if d.management == nil {
		d.add("policies", transport.SeverityInfo, "policies, plugins and the clock were not checked", unnoticed, "set the transport's management URL, for example http://HOST:15672")
	} else if report.PoliciesUnknown != nil {
		d.add("policies", transport.SeverityInfo, report.PoliciesUnknown.Error(), unnoticed, "run consumer topology apply, then doctor again")
	}
	d.pass("policies", "no argument or policy deletes jobs")
	return d.checkConsumerTimeout(ctx, report.Of(d.topology.Queue))
}

func (d *doctor) checkConsumerTimeout(ctx context.Context, settings retention.Settings) error {
	o, err := d.driver.optionsOf(d.binding)
	if err != nil {
		return err
	}
	if d.topology.QueueType == topology.Classic && broker.Since43(d.conn.Version()) {
		d.add("consumer_timeout", transport.SeverityInfo, "from RabbitMQ 4.3 on, classic queues have no consumer timeout",
			"a worker that hangs keeps its jobs for as long as its connection is open", "set handler_timeout, or use amqp.queue_type: quorum")
		return nil
	}
	timeout, origin := d.consumerTimeout(ctx, settings)
	text := fmt.Sprintf("consumer_timeout is %s (%s)", timeout, origin)
	if mayTimeOut(d.binding, o, timeout) {
		d.add("consumer_timeout", transport.SeverityWarning, text+", and a job may stay unacknowledged for longer",
			"the broker then redelivers all jobs that the worker holds", "lower handler_timeout or amqp.prefetch, or raise consumer_timeout in rabbitmq.conf")
	}
	d.pass("consumer_timeout", text)
	return nil
}

func (d *doctor) consumerTimeout(ctx context.Context, settings retention.Settings) (timeout time.Duration, origin string) {
	if timeout, set := settings.Duration("x-consumer-timeout"); set {
		return timeout, "set for the queue"
	}
	if d.management != nil {
		// If the call fails, q has no consumers, and the default is assumed.
		q, _ := d.management.Queue(ctx, settings.Queue)
		timeout = q.ConsumerTimeout()
		if timeout > 0 {
			return timeout, "reported by the server"
		}
	}
	return consumerTimeout, "assumed: the server does not report it"
}

// checkDelays reports the weaknesses of a delay mode that the config has chosen.
func (d *doctor) checkDelays() {
	_, limits := delay.Support(d.topology)
	for _, limit := range limits {
		d.add("delays", transport.SeverityWarning, limit, "retries and delayed jobs have weaker guarantees than ready jobs", "use amqp.delay: tiers with amqp.queue_type: quorum")
	}
}
