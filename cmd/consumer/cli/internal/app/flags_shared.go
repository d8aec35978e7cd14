package app

import (
	"github.com/spf13/cobra"
)

// Each flag that several commands have is defined once, here or in flags_filter.go. A command may add a note,
// which the help shows in parentheses.

func withNote(usage, note string) string {
	if note == "" {
		return usage
	}
	return usage + " (" + note + ")"
}

// Notes on --process.
const (
	AllEnabledByDefault  = "default: all enabled ones"
	OnlyEnabledByDefault = "default: the only enabled one"
	AllInUseByDefault    = "default: those that are enabled or running"
	AllByDefault         = "default: all"
)

// AddProcessFlag adds --process for a single name.
func AddProcessFlag(cmd *cobra.Command, name *string, note string) {
	cmd.Flags().StringVar(name, "process", "", withNote("name of the process", note))
}

// AddProcessesFlag leaves names nil if the flag is absent.
func AddProcessesFlag(cmd *cobra.Command, names *[]string, note string) {
	cmd.Flags().StringSliceVar(names, "process", nil, withNote("names of the processes", note))
}

// AddYesFlag adds --yes.
func AddYesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "do not ask for confirmation")
}

// AddDryRunFlag adds --dry-run.
func AddDryRunFlag(cmd *cobra.Command, dryRun *bool) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "count without changing anything")
}

// ZeroMeansAll is the usual note on --limit.
const ZeroMeansAll = "0 = all"

// AddLimitFlag adds --limit, with the default standard.
func AddLimitFlag(cmd *cobra.Command, limit *int, standard int, note string) {
	cmd.Flags().IntVar(limit, "limit", standard, withNote("at most this many", note))
}

// CheckLimit returns a usage error for an invalid --limit.
func CheckLimit(limit int) error {
	if limit < 0 {
		return UsageErrorf("--limit=%d is negative", limit)
	}
	return nil
}

// AddRateFlag adds --rate.
func AddRateFlag(cmd *cobra.Command, rate *float64) {
	cmd.Flags().Float64Var(rate, "rate", 0, "at most this many per second (0 = no limit)")
}

// CheckRate returns a usage error for an invalid --rate.
func CheckRate(rate float64) error {
	if rate >= 0 { // NaN fails this too.
		return nil
	}
	return UsageErrorf("--rate=%g must be a positive number of jobs per second, or 0 for no limit", rate)
}

// AddJobTypeFlag adds the --type of a job that the command creates.
func AddJobTypeFlag(cmd *cobra.Command, jobType *string) {
	cmd.Flags().StringVar(jobType, "type", "", "job type")
}

// AddMetaFlag adds --meta, which can be repeated.
func AddMetaFlag(cmd *cobra.Command, pairs *[]string) {
	cmd.Flags().StringArrayVar(pairs, "meta", nil, "set a meta field as `key=value`; repeatable")
}

// AddPayloadFlag adds --payload, with the default standard.
func AddPayloadFlag(cmd *cobra.Command, payload *string, standard string) {
	cmd.Flags().StringVar(payload, "payload", standard, "a JSON object or array, @FILE to read it from a file, or @- for stdin")
}

// RefuseEmpty fails if one of some flags is given without a value. An unset shell variable must not widen
// a selection.
func RefuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
			return UsageErrorf("--%s is empty", name)
		}
	}
	return nil
}

// AddDropCheckpointFlag adds --drop-checkpoint.
func AddDropCheckpointFlag(cmd *cobra.Command, drop *bool) {
	cmd.Flags().BoolVar(drop, "drop-checkpoint", false, "start from the beginning, and not from the saved checkpoint")
}
