package jobrun

import (
	"context"
	"encoding/json"
)

// Reporter receives the progress, log lines and result of one handler run. Its
// methods may be called concurrently and must not block. They copy the bytes they
// keep. Go handlers normally report through package tracking.
type Reporter interface {
	// Progress records that done of total steps are finished. data may be nil.
	Progress(done, total int64, data json.RawMessage)
	// Log appends a line to the job's log.
	Log(line string)
	// Result sets the job's result. The last call wins.
	Result(value json.RawMessage)
}

type reporterKey struct{}

// WithReporter returns a handler context whose reports go to r.
func WithReporter(ctx context.Context, r Reporter) context.Context {
	return context.WithValue(ctx, reporterKey{}, r)
}

// ReportProgress restarts the handler's time limit and passes the progress to the
// context's Reporter, if it has one.
func ReportProgress(ctx context.Context, done, total int64, data json.RawMessage) {
	if c, ok := controlOf(ctx); ok {
		c.RestartTimeout()
		c.NoteSteps(done)
	}
	if r, ok := ctx.Value(reporterKey{}).(Reporter); ok {
		r.Progress(done, total, data)
	}
}

// ReportLog passes a log line to the context's Reporter, if it has one.
func ReportLog(ctx context.Context, line string) {
	if r, ok := ctx.Value(reporterKey{}).(Reporter); ok {
		r.Log(line)
	}
}

// ReportResult passes a result to the context's Reporter, if it has one.
func ReportResult(ctx context.Context, value json.RawMessage) {
	if r, ok := ctx.Value(reporterKey{}).(Reporter); ok {
		r.Result(value)
	}
}

// ReportResultError tells the context's Reporter why the handler's result could not be passed to
// ReportResult, if the Reporter has the method ResultError(cause string).
func ReportResultError(ctx context.Context, cause string) {
	if r, ok := ctx.Value(reporterKey{}).(interface{ ResultError(cause string) }); ok {
		r.ResultError(cause)
	}
}

// ConfirmRun asks the context's Reporter whether the run may still finish its job, if it has the method ConfirmRun(context.Context) error.
func ConfirmRun(ctx context.Context) error {
	if r, ok := ctx.Value(reporterKey{}).(interface{ ConfirmRun(context.Context) error }); ok {
		return r.ConfirmRun(ctx)
	}
	return nil
}
