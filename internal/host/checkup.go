package host

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
)

// Finding is the result of one check of one process.
type Finding struct {
	Process   string `json:"process"`
	Transport string `json:"transport"`
	transport.Finding
	Unreachable bool `json:"-"` // the check failed because a server did not answer
}

// Checkup collects the findings of one process.
type Checkup struct {
	Process  *config.Process
	Findings []Finding
}

// Add records a finding.
func (c *Checkup) Add(check string, severity transport.Severity, message, consequence, fix string) {
	c.Findings = append(c.Findings, Finding{Process: c.Process.Name, Transport: c.Process.Transport, Finding: transport.Finding{
		Check: check, Severity: severity, Message: mask.URL(message), Consequence: consequence, Fix: mask.URL(fix),
	}})
}

// Failed records a check that a server refused or did not answer.
func (c *Checkup) Failed(check string, err error, consequence string) {
	fix := "check the user, password and TLS settings in the config"
	if IsUnreachable(err) {
		fix = "start the server, or correct its address in the config"
	}
	c.Add(check, transport.SeverityError, err.Error(), consequence, cmp.Or(pgsql.Remedy(err), fix))
	c.Findings[len(c.Findings)-1].Unreachable = IsUnreachable(err)
}

// DiagnoseFeatures runs the doctor checks of all features.
func (f *Features) DiagnoseFeatures(ctx context.Context, c *Checkup) {
	for _, a := range f.list {
		if a.Diagnose != nil {
			a.Diagnose(ctx, c)
		}
	}
}
