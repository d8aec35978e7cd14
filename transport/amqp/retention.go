package amqp

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// riskCheck labels the risks in logs and metrics.
const riskCheck = "policy"

// acceptsLoss reports whether the process has agreed to lose dead letters.
func acceptsLoss(b core.Binding) bool { return slices.Contains(b.Accept, "retention") }

// settingsReader reads the queues of a topology that has just been declared or checked.
func (d *Driver) settingsReader(c *broker.Conn, t topology.Topology) retention.Reader {
	return retention.Reader{Conn: c, Management: d.management, Declared: t.Mode == topology.Auto}
}

// risksOf returns the losses that the process has not agreed to, and the doubtful settings.
func (d *Driver) risksOf(report retention.Report, t topology.Topology, b core.Binding) []snapshot.Risk {
	var risks []snapshot.Risk
	for _, loss := range report.Losses(t, d.dialer.Endpoint.Vhost) {
		if loss.Queue != t.Dead || !acceptsLoss(b) {
			risks = append(risks, loss.Risk)
		}
	}
	return append(risks, report.Doubts(d.dialer.Endpoint.Vhost)...)
}

// checkRetention reports the settings that can delete jobs. Only a limit on the age or
// length of the dead-letter queue prevents the start. It returns the settings of the ready queues.
func (s *source) checkRetention(ctx context.Context, c *broker.Conn) (ready []retention.Settings, err error) {
	t := s.topology
	reader := s.driver.settingsReader(c, t)
	reader.Wait = retention.StatisticsLag
	report, err := reader.Read(ctx, t.Queues()...)
	if err != nil {
		return nil, err
	}
	s.logUnchecked(report)
	s.reportRisks(report)
	for _, loss := range report.Losses(t, s.driver.dialer.Endpoint.Vhost) {
		if loss.Queue != t.Dead {
			continue
		}
		switch {
		case acceptsLoss(s.binding):
			s.log.Warn("the broker may delete dead letters", "queue", t.Dead, "why", loss.Problem)
		case loss.Retention:
			return nil, core.SetupKeyf("accept", "process %s: queue %q loses dead letters, since %s: agree to it with accept: [retention], or %s", t.Process, t.Dead, loss.Problem, loss.Fix)
		}
	}
	return slicex.Map(t.ReadyQueues(), report.Of), nil
}

func (s *source) logUnchecked(report retention.Report) {
	if err := report.PoliciesUnknown; errors.Is(err, retention.ErrNoManagement) {
		s.driver.noManagement.Do(func() {
			s.log.Info("RabbitMQ policies that delete jobs are not checked: set the transport's management URL")
		})
	} else if err != nil {
		logPoliciesUnknown(s.binding, err)
	}
	for _, q := range report.Queues {
		if q.Unknown != nil && (slices.Contains(s.topology.ReadyQueues(), q.Queue) || q.Queue == s.topology.Dead) {
			s.log.Warn("cannot check whether the queue drops messages", "queue", q.Queue, "error", q.Unknown)
		}
	}
}

func logPoliciesUnknown(b core.Binding, err error) {
	b.Logger.Warn("cannot check RabbitMQ policies", "queue", b.Queue, "error", err)
}

func (s *source) reportRisks(report retention.Report) {
	var shortest time.Duration
	for _, q := range report.Queues {
		if expires, set := q.Duration("x-expires"); set && (shortest == 0 || expires < shortest) {
			shortest = expires
		}
	}
	s.expires.Store(int64(shortest))
	riskcheck.Report(s.health.notices, riskCheck, s.driver.risksOf(report, s.topology, s.binding))
}

// watchPolicies repeats the check until ctx ends. A failed check leaves the last result.
func (s *source) watchPolicies(ctx context.Context) {
	for failing := false; wait.Sleep(ctx, s.driver.riskInterval); {
		c, err := s.consuming.Wait(ctx)
		if err != nil {
			return
		}
		report, err := s.driver.settingsReader(c, s.topology).ReadManagement(ctx, s.topology.Queues())
		if err == nil {
			s.reportRisks(report)
		} else if !failing && ctx.Err() == nil {
			logPoliciesUnknown(s.binding, err)
		}
		failing = err != nil
	}
}

// logRisks is a publisher's check. It never fails, and an unreachable management API
// delays publishing only briefly.
func (d *Driver) logRisks(ctx context.Context, t topology.Topology, b core.Binding) {
	if d.management == nil || b.Logger == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, broker.CallTimeout)
	defer cancel()
	var report retention.Report
	err := d.calls.Do(ctx, nameOf(b, "publisher"), func(c *broker.Conn) (err error) {
		report, err = d.settingsReader(c, t).ReadManagement(ctx, t.Queues())
		return err
	})
	err = cmp.Or(err, report.PoliciesUnknown)
	if err != nil {
		logPoliciesUnknown(b, err)
	}
	for _, risk := range d.risksOf(report, t, b) {
		risk.Log(b.Logger)
	}
}
