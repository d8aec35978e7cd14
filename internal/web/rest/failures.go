package rest

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

const (
	maxFailureReports = 4
	// failureScanTime is shorter than a replay's wait for the lock that a scan holds on RabbitMQ.
	failureScanTime = 8 * time.Second
)

type failuresInput struct {
	Process string `query:"process" doc:"All processes by default."`
	Type    string `query:"type" doc:"A job type; * matches any text."`
	Since   string `query:"since" doc:"An age such as 1h, or an RFC 3339 time."`
	Limit   int    `query:"limit" default:"100" minimum:"1" maximum:"1000" doc:"The number of groups."`
	MaxScan int    `query:"max_scan" default:"100000" minimum:"1" maximum:"1000000" doc:"Read at most this many dead letters per process, and as many failing jobs."`
}

func addFailures(a *API) {
	op := operation("GET /failures", "list-failures", "Group failing and dead jobs by cause")
	op.Description = "Reads the dead letters on every call, for up to 8 seconds, so do not poll it. " +
		"To replay or purge a group, pass its id as cause and its dead count as limit."
	handle(a, make(slots, maxFailureReports).limit(untimed(op)), a.listFailures)
}

func (a *API) listFailures(ctx context.Context, in *failuresInput) (report causes.FailureReport, err error) {
	query := causes.FailureQuery{Type: in.Type, Limit: in.Limit, MaxScan: in.MaxScan, Timeout: failureScanTime}
	query.Since, err = manage.ParseTime(in.Since, time.Now())
	if err != nil {
		return report, badRequest("since: %s", err)
	}
	if in.Process != "" {
		if _, err := configured(a.service.Settings, in.Process); err != nil {
			return report, err
		}
		query.Processes = []string{in.Process}
	}
	return causes.Failures(ctx, a.service.ForCauses(), query, func(ctx context.Context) (func(), error) {
		return a.deadLists.release, a.deadLists.acquire(ctx)
	})
}
