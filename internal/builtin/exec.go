package builtin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// Exec returns a handler that runs a command for each job, in its own process group, with
// the envelope on stdin and JOB_ID, JOB_TYPE and JOB_ATTEMPT in the environment.
//
// A JSON reply on the last line of stdout sets the result. Without one the exit code does:
// 0 SUCCESS, 65 and 100 FAIL, 76 DEFER, and RETRY for 75, any other code or a signal.
// The error is then the start and end of stderr. Lines such as {"log":"…"} and
// {"progress":{"done":1,"total":4}} go to the job's jobrun.Reporter.
//
// When the job's context ends, the group gets SIGTERM, and SIGKILL after KillAfter.
func (c *Commands) Exec(command ...string) core.Handler {
	return execHandler(command, func(cmd *exec.Cmd) (bool, error) { return c.run(cmd, func() {}) })
}

// execHandler leaves starting the command and waiting for it to run; see Commands.run.
func execHandler(command []string, run func(*exec.Cmd) (terminated bool, err error)) core.Handler {
	return continuing(func(ctx context.Context, job *core.Job) error {
		stdout, stderr := newOutput(ctx), &excerpt{}
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Stdin = bytes.NewReader(job.As(core.FormatJob).Append(nil))
		cmd.Stdout = stdout
		cmd.Stderr = stderr
		cmd.Env = append(os.Environ(), checkpointsVariable,
			"JOB_ID="+printable(job.ID), "JOB_TYPE="+printable(job.Type), "JOB_ATTEMPT="+strconv.Itoa(job.Attempt))
		start := time.Now()
		terminated, err := run(cmd)
		switch {
		case terminated:
			killGroup(cmd.Process)
			return jobresult.Retry(context.Cause(ctx))
		case err != nil && ctx.Err() != nil:
			return jobresult.Retry(context.Cause(ctx))
		case err != nil:
			return jobresult.Retry(fmt.Errorf("command did not start: %w", err))
		}
		state := cmd.ProcessState
		if reply := stdout.reply(ctx); overridesExit(reply, state.ExitCode()) {
			if !state.Success() {
				warnOfOverruledFailure(ctx, reply, job, state.String())
			}
			return reply.endWith(ctx, reply.outcome(state.String()))
		}
		err = errors.New(cmp.Or(stderr.String(), state.String()))
		if status, ok := exitStatuses[state.ExitCode()]; ok {
			return result(status, err, 0)
		}
		return crashResult(ctx, state, time.Since(start), err)
	})
}

var exitStatuses = map[int]core.ResultStatus{
	0: core.StatusSuccess, 65: core.StatusFail, 75: core.StatusRetry, 76: core.StatusDefer, 100: core.StatusFail,
}

// overridesExit reports whether a reply takes precedence over the exit code. It never does
// after a signal (-1), because the command had not finished. Pretty-printed JSON may be
// another tool's output, so it cannot override a failure.
func overridesExit(reply *line, code int) bool {
	return reply.decides() && (code == 0 || (code > 0 && reply.isObject && !reply.spansLines && !reply.logsSuccess()))
}
