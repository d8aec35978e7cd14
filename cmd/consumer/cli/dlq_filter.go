package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops"
)

// dlqFilter holds the filter flags that all dlq subcommands share.
type dlqFilter struct {
	process string
	jobType string
	reason  string
	err     string
	since   string
	until   string
	id      string
	ids     []string
	cause   string
	where   []string
	limit   int

	ignoreCase bool
	changed    func(flag string) bool
}

func (f *dlqFilter) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.process, "process", "", "name of the process")
	flags.StringVar(&f.jobType, "type", "", "only jobs of this type or pattern such as order.*")
	flags.StringVar(&f.reason, "reason", "", "only dead letters with this reason, e.g. failed")
	flags.StringVar(&f.err, "error", "", "only dead letters whose error contains this text")
	flags.StringVar(&f.since, "since", "", "only dead letters from this time on: 1h, 7d, 2026-12-01 (UTC) or RFC 3339")
	flags.StringVar(&f.until, "until", "", "only dead letters before this time; same forms as --since")
	flags.StringVar(&f.id, "id", "", "only the job with this id")
	flags.StringSliceVar(&f.ids, "ids", nil, "only the jobs with these comma-separated ids")
	flags.StringVar(&f.cause, "cause", "", "only this group of failures, by its id in the failures command")
	addWhereFlag(cmd, &f.where)
	flags.BoolVar(&f.ignoreCase, "ignore-case", false, "match --type and --error in any case")
	flags.IntVar(&f.limit, "limit", 0, "at most this many (0 = all)")
	f.changed = flags.Changed
}

// filter validates the flags and converts them.
func (f *dlqFilter) filter() (deadletter.Filter, error) {
	now := time.Now()
	since, err := parseTime("since", f.since, now)
	if err != nil {
		return deadletter.Filter{}, err
	}
	until, err := parseTime("until", f.until, now)
	if err != nil {
		return deadletter.Filter{}, err
	}
	if err := ops.CheckReason(f.reason); err != nil {
		return deadletter.Filter{}, usageErrorf("--reason: %w", err)
	}
	if f.limit < 0 {
		return deadletter.Filter{}, usageErrorf("--limit=%d is negative", f.limit)
	}
	where, err := joinWhere(f.where)
	if err != nil {
		return deadletter.Filter{}, err
	}
	filter := deadletter.Filter{
		Type: f.jobType, Reason: f.reason, Error: f.err, Since: since, Until: until, ID: f.id, Limit: f.limit,
		Cause: f.cause, Fields: where, IgnoreCase: f.ignoreCase,
	}
	switch { // a variable that is not set must not select everything
	case len(f.ids) > 0:
		filter.Where = deadletter.IDs(f.ids)
	case f.changed("ids"):
		return filter, usageErrorf("--ids is empty")
	}
	if f.cause == "" && f.changed("cause") {
		return filter, usageErrorf("--cause is empty: see consumer failures")
	}
	return filter, ops.CheckDeadFilter(filter)
}

// parseTime reads the value of a time flag.
func parseTime(flag, text string, now time.Time) (time.Time, error) {
	at, err := ops.ParseTime(text, now)
	if err != nil {
		return at, usageErrorf("--%s: %w", flag, err)
	}
	return at, nil
}
