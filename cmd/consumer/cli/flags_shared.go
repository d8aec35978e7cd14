package cli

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
	allEnabledByDefault  = "default: all enabled ones"
	onlyEnabledByDefault = "default: the only enabled one"
	allInUseByDefault    = "default: those that are enabled or running"
	allByDefault         = "default: all"
)

func addProcessFlag(cmd *cobra.Command, name *string, note string) {
	cmd.Flags().StringVar(name, "process", "", withNote("name of the process", note))
}

// addProcessesFlag leaves names nil if the flag is absent.
func addProcessesFlag(cmd *cobra.Command, names *[]string, note string) {
	cmd.Flags().StringSliceVar(names, "process", nil, withNote("names of the processes", note))
}

func addYesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "do not ask for confirmation")
}

func addDryRunFlag(cmd *cobra.Command, dryRun *bool) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "count without changing anything")
}

// zeroMeansAll is the usual note on --limit.
const zeroMeansAll = "0 = all"

func addLimitFlag(cmd *cobra.Command, limit *int, standard int, note string) {
	cmd.Flags().IntVar(limit, "limit", standard, withNote("at most this many", note))
}

func checkLimit(limit int) error {
	if limit < 0 {
		return usageErrorf("--limit=%d is negative", limit)
	}
	return nil
}

func addRateFlag(cmd *cobra.Command, rate *float64) {
	cmd.Flags().Float64Var(rate, "rate", 0, "at most this many per second (0 = no limit)")
}

func checkRate(rate float64) error {
	if rate >= 0 { // NaN fails this too.
		return nil
	}
	return usageErrorf("--rate=%g must be a positive number of jobs per second, or 0 for no limit", rate)
}

// addJobTypeFlag adds the --type of a job that the command creates.
func addJobTypeFlag(cmd *cobra.Command, jobType *string) {
	cmd.Flags().StringVar(jobType, "type", "", "job type")
}

func addMetaFlag(cmd *cobra.Command, pairs *[]string) {
	cmd.Flags().StringArrayVar(pairs, "meta", nil, "set a meta field as `key=value`; repeatable")
}

func addPayloadFlag(cmd *cobra.Command, payload *string, standard string) {
	cmd.Flags().StringVar(payload, "payload", standard, "a JSON object or array, @FILE to read it from a file, or @- for stdin")
}

// refuseEmpty fails if one of some flags is given without a value. An unset shell variable must not widen
// a selection.
func refuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
			return usageErrorf("--%s is empty", name)
		}
	}
	return nil
}

func addDropCheckpointFlag(cmd *cobra.Command, drop *bool) {
	cmd.Flags().BoolVar(drop, "drop-checkpoint", false, "start from the beginning, and not from the saved checkpoint")
}
