package jobcmd

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

const refUsage = "only the dead letter with this ref, from dlq ls --output=json"

// dlqFilter holds the filter flags that the dlq subcommands share.
type dlqFilter struct {
	app.ContentFilter
	process    string
	reason     string
	errorText  string
	id         string
	ids        []string
	ref        string
	cause      string
	limit      int
	ignoreCase bool
}

func (f *dlqFilter) register(cmd *cobra.Command, processNote string) {
	f.ContentFilter.Register(cmd)
	app.AddProcessFlag(cmd, &f.process, processNote)
	app.AddCauseFlag(cmd, &f.cause)
	app.AddLimitFlag(cmd, &f.limit, 0, app.ZeroMeansAll)
	flags := cmd.Flags()
	flags.StringVar(&f.reason, "reason", "", "only dead letters with this reason, e.g. failed")
	flags.StringVar(&f.errorText, "error", "", "only dead letters whose error contains this text")
	flags.StringVar(&f.id, "id", "", "only the job with this id")
	flags.StringSliceVar(&f.ids, "ids", nil, "only the jobs with these comma-separated ids")
	flags.StringVar(&f.ref, "ref", "", refUsage)
	flags.BoolVar(&f.ignoreCase, "ignore-case", false, "ignore case in --type and --error")
}

// takeIDs takes a command's arguments as --id or --ids.
func (f *dlqFilter) takeIDs(ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	if slices.Contains(ids, "") {
		return app.UsageErrorf("a job id is empty")
	}
	if f.id != "" || len(f.ids) > 0 {
		return app.UsageErrorf("the ids are given both as arguments and in a flag")
	}
	if len(ids) == 1 {
		f.id = ids[0]
	} else {
		f.ids = ids
	}
	return nil
}

// filter validates the flags and converts them.
func (f *dlqFilter) filter(cmd *cobra.Command) (deadletter.Filter, error) {
	if err := manage.CheckReason(f.reason); err != nil {
		return deadletter.Filter{}, app.UsageErrorf("--reason: %w", err)
	}
	where, err := f.Where()
	err = cmp.Or(app.CheckLimit(f.limit), err)
	if err != nil {
		return deadletter.Filter{}, err
	}
	filter := deadletter.Filter{
		Type: f.JobType, Text: f.Search, Fields: where, Since: f.Since.At, Until: f.Until.At,
		Reason: f.reason, Error: f.errorText, ID: f.id, Refs: f.ref, Cause: f.cause, Limit: f.limit, IgnoreCase: f.ignoreCase,
	}
	// A shell variable that is not set must not select everything.
	if len(f.ids) == 0 && cmd.Flags().Changed("ids") {
		return filter, app.UsageErrorf("--ids is empty")
	}
	if f.ref == "" && cmd.Flags().Changed("ref") {
		return filter, app.UsageErrorf("--ref is empty")
	}
	if f.cause == "" && cmd.Flags().Changed("cause") {
		return filter, app.UsageErrorf("--cause is empty: see consumer failures")
	}
	if len(f.ids) > 0 {
		filter.Where = deadletter.IDs(f.ids)
	}
	return filter, manage.CheckDeadFilter(filter)
}
