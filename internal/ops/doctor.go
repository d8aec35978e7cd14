package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/units"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// doctorTimeout bounds the checks of one process.
const doctorTimeout = time.Minute

// Finding is the result of one check of one process.
type Finding struct {
	Process   string `json:"process"`
	Transport string `json:"transport"`
	transport.Finding
	Unreachable bool `json:"-"` // the check failed because a server did not answer
}

// Doctor checks the settings and brokers of the given processes. It changes nothing.
func (s *Service) Doctor(ctx context.Context, picked []*config.Process) ([]Finding, error) {
	registry, err := s.patterns()
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	results := make([][]Finding, len(picked))
	var wg sync.WaitGroup
	for i, process := range picked {
		wg.Go(func() {
			c := &checkup{service: s, process: process}
			c.broker(bounded)
			c.deadLetterStore(bounded)
			c.deadLetterPolicy()
			c.stateStore(bounded)
			c.outbox(bounded)
			c.handlers(s.describe(process, registry).Handlers)
			c.shutdownTimeout()
			results[i] = c.findings
		})
	}
	wg.Wait()
	return append([]Finding{}, slices.Concat(results...)...), ctx.Err()
}

// checkup collects the findings of one process.
type checkup struct {
	service  *Service
	process  *config.Process
	findings []Finding
}

func (c *checkup) add(check string, severity transport.Severity, message, consequence, fix string) {
	c.findings = append(c.findings, Finding{Process: c.process.Name, Transport: c.process.Transport, Finding: transport.Finding{
		Check: check, Severity: severity, Message: processes.MaskURL(message), Consequence: consequence, Fix: processes.MaskURL(fix),
	}})
}

func (c *checkup) failed(check string, err error, consequence string) {
	fix := "check the user, password and TLS settings in the config"
	if IsUnreachable(err) {
		fix = "start the server, or correct its address in the config"
	}
	c.add(check, transport.SeverityError, err.Error(), consequence, fix)
	c.findings[len(c.findings)-1].Unreachable = IsUnreachable(err)
}

func (c *checkup) broker(ctx context.Context) {
	_, diagnoser, err := optional[transport.Diagnoser](c.service, c.process.Name, "doctor")
	switch {
	case errors.Is(err, ErrEmbedded):
		c.add("persistence", transport.SeverityDataLoss, "the broker is embedded",
			"all jobs are lost when the program exits", "use a real broker outside development")
		return
	case errors.Is(err, errors.ErrUnsupported):
		c.add("broker", transport.SeverityInfo, err.Error(), "the broker's settings were not checked", "check its persistence settings yourself")
		_, err = c.service.Stats(ctx, c.process.Name)
	case err == nil:
		var findings []transport.Finding
		findings, err = diagnoser.Diagnose(ctx, c.service.Binding(c.process))
		if err == nil && !slices.ContainsFunc(findings, func(f transport.Finding) bool { return f.Check == "connection" }) {
			c.add("connection", transport.SeverityOK, "connected and logged in", "", "")
		}
		for _, f := range findings {
			c.add(f.Check, f.Severity, f.Message, f.Consequence, f.Fix)
		}
	}
	if err != nil {
		c.failed("connection", err, "no job can be published or run")
	}
}

// deadLetterStore checks a store outside the process's own transport.
func (c *checkup) deadLetterStore(ctx context.Context) {
	if _, err := c.service.countDead(ctx, c.process, nil); err != nil {
		c.failed("dead_letters", err, "failed jobs stay in the queue until the dead-letter store works")
		return
	}
	dead := c.process.DeadLetter
	if dead.Driver != processes.DeadRedisList || dead.Transport == c.process.Transport {
		return
	}
	driver, _ := c.service.currentDriver(dead.Transport) // countDead has reported any error
	if diagnoser, ok := driver.(transport.Diagnoser); ok {
		findings, _ := diagnoser.Diagnose(ctx, core.Binding{Process: c.process.Name, Queue: c.process.Queue, Logger: c.service.Logger()})
		for _, f := range findings {
			if f.Severity == transport.SeverityDataLoss {
				c.add("dead_letters", f.Severity, "transport "+dead.Transport+": "+f.Message, f.Consequence, f.Fix)
			}
		}
	}
}

func (c *checkup) deadLetterPolicy() {
	switch dead := c.process.DeadLetter; {
	case dead.Driver == processes.DeadLogOnly:
		c.add("dead_letters", transport.SeverityDataLoss, "dead_letter.driver is log_only",
			"a job that fails permanently is dropped and cannot be replayed", "set dead_letter.driver: auto")
	case dead.MaxLen > 0 && dead.OnFull == core.OnFullDropOldest:
		c.add("dead_letters", transport.SeverityDataLoss, "dead_letter.on_full is drop_oldest",
			fmt.Sprintf("only the newest %d dead letters are kept", dead.MaxLen), "set dead_letter.on_full: stop")
	}
}

func (c *checkup) handlers(handlers []HandlerInfo) {
	if len(handlers) == 0 {
		c.add("handlers", transport.SeverityWarning, "this program has no handlers for the process",
			"run refuses to start it", "add a handlers section, or use the program that has the Go handlers")
	}
	for _, handler := range handlers {
		entry, _ := findHandler(c.service.Config(), handler.Type)
		_, command := handlerKind(entry)
		if problem, fix := checkCommand(command); problem != "" {
			c.add("handlers", transport.SeverityError, "handler "+handler.Type+": "+problem, "jobs of this type cannot run", fix)
		} else if len(command) > 0 {
			c.add("handlers", transport.SeverityOK, "handler "+handler.Type+": found "+command[0], "", "")
		}
		if limit := c.process.HandlerTimeout; entry.HTTP != nil && limit > 0 && entry.HTTP.Timeout > limit {
			c.add("timeouts", transport.SeverityWarning,
				fmt.Sprintf("handler %s: http.timeout %s exceeds handler_timeout %s", handler.Type, units.FormatDuration(entry.HTTP.Timeout), units.FormatDuration(limit)),
				"a slow request is cancelled and retried while the server may still be working on it", "raise handler_timeout or lower http.timeout")
		}
	}
}

func (c *checkup) shutdownTimeout() {
	if p := c.process; p.HandlerTimeout <= 0 || p.HandlerTimeout > p.ShutdownTimeout {
		c.add("timeouts", transport.SeverityInfo, "handler_timeout allows jobs longer than shutdown_timeout ("+units.FormatDuration(p.ShutdownTimeout)+")",
			"a shutdown interrupts such jobs, and they run again from the start", "if jobs take that long, raise shutdown_timeout and your supervisor's stop timeout")
	}
}
