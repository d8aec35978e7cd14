package builtin

import (
	"context"
	"regexp"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
)

// This file recognises the handlers that have failed although they seem to report a success.

// maxBodyEnd has room for the stack trace of a framework.
const maxBodyEnd = 64 << 10

// bodyEnd keeps at least the last maxBodyEnd bytes that are written to it.
type bodyEnd []byte

func (b *bodyEnd) Write(p []byte) (int, error) {
	*b = append(*b, p...)
	if len(*b) > 2*maxBodyEnd {
		*b = append((*b)[:0], (*b)[len(*b)-maxBodyEnd:]...)
	}
	return len(p), nil
}

// phpFatalError matches the text or HTML that PHP prints under display_errors, where it answers 200. The output of
// shutdown functions may follow.
var phpFatalError = regexp.MustCompile(`(?s)\n(?:<b>)?(?:Fatal|Parse) error(?:</b>)?: .*? on line (?:<b>)?\d+(?:</b><br />)?\r?\n`)

// warnOfOverruledFailure takes a reply that decides although the exit code or HTTP status is a failure. A program may
// rely on that, but the reply may also be the output of a tool that the handler has called before it failed.
func warnOfOverruledFailure(ctx context.Context, reply *line, job *core.Job, source string) {
	if reply.status == core.StatusSuccess {
		warn.From(ctx).Warn("reply.conflict", "the job counts as a success, because its reply says so: if it has failed, do not print that reply last",
			"jobId", job.ID, "jobType", job.Type, "overruled", source)
	}
}
