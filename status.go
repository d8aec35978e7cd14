package consumer

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/wiring"
)

// StatusSummary is the result of [Client.Status].
type StatusSummary struct {
	// The highest severity: "ok", "warning" or "critical". It is "unknown" if there is no problem, but something could not be checked.
	Status string    `json:"status"`
	At     time.Time `json:"at"`
	// Critical ones first, and causes before their effects.
	Problems []Problem `json:"problems"`
	// The same problems, with one entry for each cause.
	Incidents []Incident  `json:"incidents"`
	Unchecked []Unchecked `json:"unchecked"`
}

func statusSummaryOf(in status.Summary) StatusSummary {
	return StatusSummary{
		Status: in.Status, At: in.At, Problems: convertAll(in.Problems, problemOf), Incidents: convertAll(in.Incidents, incidentOf),
		Unchecked: convertAll(in.Unchecked, func(u status.Unchecked) Unchecked { return Unchecked(u) }),
	}
}

// Problem is one thing that is wrong, with its remedy.
type Problem struct {
	// The same for as long as the problem lasts, on every host.
	ID string `json:"id"`
	// Such as no_worker. The manual lists the kinds.
	Kind string `json:"kind"`
	// It is "critical" if work has stopped, and otherwise "warning".
	Severity string `json:"severity"`
	// The name of the process, queue, schedule, workflow, host, transport or store.
	Subject string `json:"subject,omitempty"`
	// Those that it concerns. Nil if it concerns all.
	Processes []string `json:"processes,omitempty"`
	Message   string   `json:"message"`
	Remedy    string   `json:"remedy"`
	// The dashboard's page for it, such as #/hosts.
	Page string `json:"page"`
	// A shell command that fixes it or shows its details.
	Command string `json:"command"`
	// The job type, if it concerns only one.
	Type string `json:"job_type,omitempty"`
	// The same for the problems that have one cause.
	Incident string `json:"incident"`

	// The earliest time at which it is known to have existed.
	Since time.Time `json:"since,omitzero"`
	// Set while an operator has stopped the posts about its incident.
	SilencedUntil time.Time `json:"silenced_until,omitzero"`
}

func problemOf(in status.Problem) Problem {
	return Problem{
		ID: in.ID, Kind: in.Kind, Severity: in.Severity, Subject: in.Subject, Processes: in.Processes, Message: in.Message,
		Remedy: in.Remedy, Page: in.Page, Command: in.Command, Type: in.Type, Incident: in.Incident, Since: in.Since,
		SilencedUntil: in.SilencedUntil,
	}
}

// Incident stands for the problems that have one cause. It is the first of them, with a message that names the others.
type Incident struct {
	Problem
	// The ids of all its problems.
	Problems []string `json:"problems"`
}

func incidentOf(in status.Incident) Incident {
	return Incident{Problem: problemOf(in.Problem), Problems: in.Problems}
}

// Unchecked names kinds of problems that may exist without being listed.
type Unchecked struct {
	Kinds  []string `json:"kinds"`
	Reason string   `json:"reason"`
}

// Status lists the problems of the declared queues, hosts, schedules, workflows and stores, as
// consumer status does. It returns within eight seconds. A server that is down is a problem in the
// result, not an error.
func (c *Client) Status(ctx context.Context) (StatusSummary, error) {
	return onService(withoutTx(c), func(service *wiring.Service) (StatusSummary, error) {
		summary := webhook.Annotate(ctx, service.Stores, status.Check(ctx, service.ForStatus(), nil))
		return statusSummaryOf(summary), ctx.Err()
	})
}
