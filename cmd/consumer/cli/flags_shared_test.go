package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
)

// runnableCommands returns the commands that do something themselves, by name.
func runnableCommands() map[string]*cobra.Command {
	commands := map[string]*cobra.Command{}
	eachCommand(stockCommands(), func(cmd *cobra.Command) {
		name := app.CommandName(cmd)
		isGroup := cmd.HasSubCommands() && name != "hosts" && name != "limits"
		if !isGroup && !strings.HasPrefix(name, "completion") {
			commands[name] = cmd
		}
	})
	return commands
}

// definition describes a flag without its default and without the note at the end of its usage.
func definition(flag *pflag.Flag) string {
	usage, _, _ := strings.Cut(flag.Usage, " (")
	return fmt.Sprintf("-%s %T %s: %s", flag.Shorthand, flag.Value, flag.Value.Type(), usage)
}

func TestAFlagHasOneDefinitionInAllCommands(t *testing.T) {
	// These flags have more than one definition, for a reason.
	exceptions := map[string]struct {
		definitions int
		reason      string
	}{
		"process":  {2, "one process, or several"},
		"type":     {2, "a filter, or the type of a new job"},
		"output":   {2, "dlq export prints JSON lines instead of a table"},
		"priority": {2, "a filter, or the priority of a new job"},
		"all":      {2, "all jobs, or all processes"},
		"at":       {2, "the new time of a job, or the time of a dead letter"},
		"for":      {3, "a breaker stays open or closed, or an incident stays silent"},
		"id":       {2, "a filter, or the id of a new workflow"},
		"to":       {4, "the process that gets a job, jobs or workflows, or the time of rewind"},
		"from":     {2, "reassign takes a process that the config no longer has"},
		"timeout":  {2, "of a scan, or of a workflow"},
		"watch":    {2, "refresh the numbers, or reload the code"},
		"listen":   {2, "the demo has no config, and takes a free port"},

		"concurrency": {2, "of a benchmark, or the limit of a key"},
		"rate":        {2, "the pace of a command, or the limit of a key"},

		"wait":         {2, "for jobs, or for a workflow"},
		"wait-timeout": {2, "for jobs, or for a workflow"},
	}
	users := map[string]map[string][]string{}
	for name, cmd := range runnableCommands() {
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if users[flag.Name] == nil {
				users[flag.Name] = map[string][]string{}
			}
			users[flag.Name][definition(flag)] = append(users[flag.Name][definition(flag)], name)
		})
	}
	for flag, byDefinition := range users {
		if want := max(exceptions[flag].definitions, 1); len(byDefinition) != want {
			t.Errorf("--%s has %d definitions, want %d (%s); use the one in flags_shared.go or flags_filter.go: %q",
				flag, len(byDefinition), want, exceptions[flag].reason, byDefinition)
		}
	}
}

func TestEveryCommandHasTheFlagsOfItsKind(t *testing.T) {
	commands := runnableCommands()
	allBut := func(exceptionsByReason map[string]string) []string {
		names := slices.Collect(maps.Keys(commands))
		for reason, list := range exceptionsByReason {
			for name := range strings.SplitSeq(list, ", ") {
				if commands[name] == nil {
					t.Errorf("%s (%s) is no command", name, reason)
				}
				names = slices.DeleteFunc(names, func(other string) bool { return other == name })
			}
		}
		return names
	}
	changeByFilter := []string{"jobs retry", "jobs cancel", "jobs rm", "dlq replay", "dlq purge"}
	for flags, names := range map[string][]string{
		"output": allBut(map[string]string{
			"it keeps running and logs": "run, serve, demo",
			"the handler owns stdout":   "debug",
		}),
		"process": allBut(map[string]string{
			"it concerns the program or the whole file": "init, demo, serve, version, config check, config show, config schema, db migrate",
			"it concerns hosts or operators":            "hosts, hosts forget, audit, notify test, notify silence",
			"it takes --from and --to":                  "move, reassign",
			"a workflow spans processes":                "workflows submit, workflows ls, workflows show, workflows signal, workflows cancel, workflows rm",
			"a customer spans processes":                "erase",
			"it names one schedule":                     "schedules show, schedules pause, schedules resume, schedules run, schedules rm",
		}),
		"type search where since until limit": append([]string{"jobs ls", "dlq ls", "dlq show", "dlq export", "failures"}, changeByFilter...),
		"yes dry-run":                         append([]string{"empty", "erase", "rewind", "workflows rm"}, changeByFilter...),
	} {
		for _, name := range names {
			for flag := range strings.FieldsSeq(flags) {
				if commands[name].Flag(flag) == nil {
					t.Errorf("%s lacks --%s", name, flag)
				}
			}
		}
	}
	for name, cmd := range commands {
		// move loses no job and runs none again.
		if cmd.Flag("dry-run") != nil && cmd.Flag("yes") == nil && name != "move" {
			t.Errorf("%s has --dry-run, so it needs a confirmation and --yes", name)
		}
	}
}
