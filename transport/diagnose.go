package transport

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// Diagnoser is implemented by drivers that support the doctor command.
type Diagnoser interface {
	// Diagnose checks the broker for use by b and changes nothing. It reports passed
	// checks too. An error means that the connection or the login failed.
	Diagnose(ctx context.Context, b core.Binding) ([]Finding, error)
}

// Finding is the result of one check.
type Finding struct {
	Check       string   `json:"check"` // stable name, for example "eviction"
	Severity    Severity `json:"severity"`
	Message     string   `json:"message"`               // the observed fact
	Consequence string   `json:"consequence,omitempty"` // required unless the check passed
	Fix         string   `json:"fix,omitempty"`         // required unless the check passed
}

// Severity classifies a finding.
type Severity string

// The severities, from harmless to worst.
const (
	SeverityOK       Severity = "ok"
	SeverityInfo     Severity = "info"      // worth knowing, or could not be checked
	SeverityWarning  Severity = "warning"   // jobs may be late or run twice
	SeverityError    Severity = "error"     // jobs cannot run
	SeverityDataLoss Severity = "data_loss" // jobs could be lost
)
