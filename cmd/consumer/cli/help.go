package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// organizeHelp sorts the commands of the help into groups and puts the program's name
// into their examples.
func organizeHelp(root *cobra.Command) {
	for _, group := range []struct{ title, commands string }{
		{"Get started:", "demo init"},
		{"Run workers:", "run serve status hosts audit pause resume concurrency restart start stop"},
		{"Work with jobs:", "publish debug stats history jobs failures dlq limits breakers schedules workflows move reassign empty"},
		{"Set up and diagnose:", "config list explain doctor topology db bench"},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(group.commands), cmd.Name()) {
				cmd.GroupID = group.title
			}
		}
	}
	eachCommand(root, func(cmd *cobra.Command) {
		cmd.Example = strings.ReplaceAll(cmd.Example, "consumer ", root.Name()+" ")
	})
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
