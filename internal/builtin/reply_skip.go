package builtin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// skipMember is the member of a reply that names the workflow steps to skip.
type skipMember struct {
	skip         []byte
	skipTooLarge bool
}

// setSkip ignores a number, a boolean and null. They hold no name, and many APIs have such a member
// for paging.
func (m *skipMember) setSkip(value []byte, truncated bool) {
	m.skip = nil
	m.skipTooLarge = truncated
	if bytes.IndexAny(value, `[{"`) == 0 {
		m.skip = bytes.Clone(value)
	}
}

func (m *skipMember) skippedNames() ([]string, error) {
	if m.skipTooLarge {
		return nil, errors.New(`the "skip" of a reply must have less than 1 MiB`)
	}
	var names []string
	err := json.Unmarshal(m.skip, &names)
	if err != nil {
		return nil, errors.New(`the "skip" of a reply must be a JSON array of step names`)
	}
	return names, nil
}

// skipsOfSave returns the steps that a line with a checkpoint skips.
func (m *skipMember) skipsOfSave(ctx context.Context) ([]string, error) {
	if m.skip == nil || stepctx.From(ctx) == nil {
		return nil, nil
	}
	return m.skippedNames()
}

// reportSkip passes on the steps that the line skips. A line without a status is the application's own
// output, in which the member can mean anything.
func (l *line) reportSkip(ctx context.Context, step stepctx.Step) {
	if l.skip == nil {
		return
	}
	if !l.hasStatus {
		jobrun.ReportLog(ctx, `"skip" is ignored: it needs the status SUCCESS beside it`)
		return
	}
	names, err := l.skippedNames()
	if err != nil {
		step.FailOnSuccess(err)
		return
	}
	step.SkipOnSuccess(names)
}
