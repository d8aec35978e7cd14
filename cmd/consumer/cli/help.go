package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpGroup is a section of the program's help.
type helpGroup struct {
	title    string
	commands []string
}

// helpGroups has every top-level command, in the order of help --all. The short help has only the first group.
var helpGroups = []helpGroup{
	{"Daily use", []string{"demo", "init", "run", "status", "stats", "publish", "jobs", "dlq", "failures", "pause", "resume"}},
	{"Schedules and workflows", []string{"schedules", "workflows"}},
	{"Watch", []string{"serve", "hosts", "history", "limits", "notify", "audit"}},
	{"Control workers", []string{"concurrency", "breakers", "restart", "start", "stop"}},
	{"Repair queues", []string{"empty", "erase", "move", "reassign", "rewind"}},
	{"Diagnose", []string{"debug", "peek", "list", "explain", "doctor", "bench"}},
	{"Set up", []string{"config", "db", "topology", "completion", "version"}},
}

// organizeHelp gives the program its grouped help, and puts its name into the examples.
func organizeHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // It has just been added.
	listsAll := help.Flags().Bool("all", false, "list every command, and the flags that they share")
	standardHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		showSwitchesPlainly(cmd)
		switch {
		case cmd.HasParent():
			standardHelp(cmd, args)
		case *listsAll:
			printFullHelp(cmd.OutOrStdout(), root)
		default:
			printShortHelp(cmd.OutOrStdout(), root)
		}
	})
	eachCommand(root, func(cmd *cobra.Command) {
		cmd.Example = strings.ReplaceAll(cmd.Example, "consumer ", root.Name()+" ")
	})
}

// showSwitchesPlainly keeps pflag from adding [=true|false] to each switch. It does so for values with the method IsBoolFlag.
func showSwitchesPlainly(cmd *cobra.Command) {
	for _, flags := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
		flags.VisitAll(func(flag *pflag.Flag) {
			if flag.Value.Type() == "bool" {
				flag.Value = struct{ pflag.Value }{flag.Value}
			}
		})
	}
}

// printShortHelp fits a terminal of 24 lines and 80 columns.
func printShortHelp(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "%s.\n", root.Short)
	printCommands(w, root, helpGroups[:1])
	fmt.Fprintf(w, "\nCommands read consumer.yaml. For a Go service without one, add --url=URL.\n")
	fmt.Fprintf(w, "\"%s COMMAND --help\" describes a command.\n", root.Name())
	fmt.Fprintf(w, "\"%s help --all\" lists all other commands, and the shared flags.\n", root.Name())
}

func printFullHelp(w io.Writer, root *cobra.Command) {
	fmt.Fprintln(w, root.Long)
	printCommands(w, root, helpGroups)
	fmt.Fprintf(w, "\nExamples:\n%s\n\nFlags:\n%s", root.Example, root.LocalFlags().FlagUsages())
	fmt.Fprintf(w, "\n\"%s COMMAND --help\" describes a command.\n", root.Name())
}

// printCommands replaces cobra's list of commands, which is always alphabetical.
func printCommands(w io.Writer, root *cobra.Command, groups []helpGroup) {
	fmt.Fprintf(w, "\nUsage:\n  %s COMMAND [flags]\n", root.Name())
	commands := root.Commands()
	for _, group := range groups {
		fmt.Fprintf(w, "\n%s:\n", group.title)
		for _, name := range group.commands {
			i := slices.IndexFunc(commands, func(cmd *cobra.Command) bool { return cmd.Name() == name })
			fmt.Fprintf(w, "  %-12s%s\n", name, commands[i].Short)
		}
	}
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
