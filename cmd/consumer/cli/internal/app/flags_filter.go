package app

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// ContentFilter holds the flags that mean the same for jobs, dead letters and failures.
type ContentFilter struct {
	JobType      string
	Search       string
	Conditions   []string
	Since, Until TimeValue
}

// Register adds the filter's flags to a command.
func (f *ContentFilter) Register(cmd *cobra.Command) {
	AddTypeFilterFlag(cmd, &f.JobType, PatternNote)
	AddSearchFlag(cmd, &f.Search, "in the id, type or error, or in a value of the payload or meta")
	f.RegisterWhere(cmd, "")
	AddSinceFlag(cmd, &f.Since, "")
	cmd.Flags().Var(&f.Until, "until", "only those before this time, written as for --since")
}

// RegisterWhere adds only --where.
func (f *ContentFilter) RegisterWhere(cmd *cobra.Command, note string) {
	cmd.Flags().StringArrayVar(&f.Conditions, "where", nil, withNote("only those with exactly this `FIELD=VALUE`, such as payload.orderId=4711 or meta.tenantId=acme; repeatable", note))
}

// Where checks the conditions of --where and joins them.
func (f *ContentFilter) Where() (string, error) {
	where, err := jobmatch.JoinWhere(f.Conditions)
	if err != nil {
		return "", UsageErrorf("--where: %w", err)
	}
	return where, nil
}

// PatternNote is the usual note on the filter --type.
const PatternNote = "* stands for any text, as in order.*"

// AddTypeFilterFlag adds --type as a filter.
func AddTypeFilterFlag(cmd *cobra.Command, jobType *string, note string) {
	cmd.Flags().StringVar(jobType, "type", "", withNote("only those of this job type", note))
}

// IsPattern reports whether a job type has a wildcard.
func IsPattern(jobType string) bool { return strings.Contains(jobType, "*") }

// AddSearchFlag adds --search.
func AddSearchFlag(cmd *cobra.Command, text *string, note string) {
	cmd.Flags().StringVar(text, "search", "", withNote("only those that contain this text, ignoring case", note))
}

// AddCauseFlag adds --cause.
func AddCauseFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().StringVar(id, "cause", "", "only this group of failures, by its id in the failures command")
}

// TimeForms lists what a TimeValue accepts.
const TimeForms = "an age such as 1h or 7d, a date in UTC, or RFC 3339"

// AddSinceFlag adds --since.
func AddSinceFlag(cmd *cobra.Command, since *TimeValue, note string) {
	cmd.Flags().Var(since, "since", withNote("only those at or after this time: "+TimeForms, note))
}

// TimeValue is a flag for a time in the past. Without a value, at is zero.
type TimeValue struct {
	text string
	At   time.Time
}

// Type implements pflag.Value.
func (t *TimeValue) Type() string { return "time" }

func (t *TimeValue) String() string { return t.text }

// Set implements pflag.Value.
func (t *TimeValue) Set(text string) (err error) {
	t.text = strings.TrimSpace(text)
	t.At, err = manage.ParseTime(text, time.Now())
	return err
}

// AddStateFlag shows the known states in the help, and offers them to the shell's completion.
func AddStateFlag[State ~string](cmd *cobra.Command, state *string, known []State) {
	words := stateWords(known)
	cmd.Flags().StringVar(state, "state", "", withNote("only those in this state", strings.Join(words, ", ")))
	complete := cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("state", complete) // It fails only for a flag that is unknown or already has one.
}

// CheckState accepts no state or a known one.
func CheckState[State ~string](state string, known []State) error {
	words := stateWords(known)
	if state != "" && !slices.Contains(words, state) {
		return UsageErrorf("--state=%s is not one of %s", state, strings.Join(words, ", "))
	}
	return nil
}

func stateWords[State ~string](states []State) []string {
	return slicex.Map(states, func(state State) string { return string(state) })
}
