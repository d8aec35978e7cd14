package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// helpGroup is a section of the program's help.
type helpGroup struct {
	title    string
	commands []string
}

// helpGroups has every top-level command, in the order of the help.
var helpGroups = []helpGroup{
	{"Daily use", []string{"init", "run", "status", "stats", "publish", "jobs", "dlq", "failures", "pause", "resume"}},
	{"Schedules and workflows", []string{"schedules", "workflows"}},
	{"Watch", []string{"serve", "hosts", "history", "limits", "notify", "audit"}},
	{"Control workers", []string{"concurrency", "breakers", "restart", "start", "stop"}},
	{"Repair queues", []string{"empty", "erase", "move", "reassign", "rewind"}},
	{"Try and diagnose", []string{"demo", "debug", "peek", "list", "explain", "doctor", "bench"}},
	{"Set up", []string{"config", "db", "topology", "completion", "version"}},
}

// organizeHelp gives the program its grouped help, and puts its name into the examples.
func organizeHelp(root *cobra.Command) {
	standardUsage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd.HasParent() {
			return standardUsage(cmd)
		}
		printRootUsage(cmd.OutOrStderr(), cmd)
		return nil
	})
	eachCommand(root, func(cmd *cobra.Command) {
		cmd.Example = strings.ReplaceAll(cmd.Example, "consumer ", root.Name()+" ")
	})
}

// printRootUsage replaces cobra's list of commands, which is always alphabetical.
func printRootUsage(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "Usage:\n  %s COMMAND [flags]\n", root.Name())
	commands := root.Commands()
	for _, group := range helpGroups {
		fmt.Fprintf(w, "\n%s:\n", group.title)
		for _, name := range group.commands {
			i := slices.IndexFunc(commands, func(cmd *cobra.Command) bool { return cmd.Name() == name })
			fmt.Fprintf(w, "  %-12s%s\n", name, commands[i].Short)
		}
	}
	fmt.Fprintf(w, "\nExamples:\n%s\n\nFlags:\n%s", root.Example, root.LocalFlags().FlagUsages())
	fmt.Fprintf(w, "\nUse \"%s COMMAND --help\" for more information about a command.\n", root.Name())
}

// eachCommand visits cmd and the commands below it that the help lists.
func eachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			eachCommand(sub, visit)
		}
	}
}
