package cli

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
)

func stockCommands() *cobra.Command {
	return rootCommand(&app.Program{Opts: app.Options{Name: "consumer"}}, io.Discard)
}

func TestEveryCommandHasASummaryAndAValidExample(t *testing.T) {
	summary := regexp.MustCompile(`^[A-Z].*[^.]$`)
	invocation := regexp.MustCompile(`consumer ([^|>)#\n]*)`)
	eachCommand(stockCommands(), func(cmd *cobra.Command) {
		if !summary.MatchString(cmd.Short) || !strings.Contains(cmd.Example, cmd.CommandPath()) {
			t.Errorf("%s needs a capitalised summary without a full stop, and an example: %q, %q", cmd.CommandPath(), cmd.Short, cmd.Example)
		}
		for _, match := range invocation.FindAllStringSubmatch(cmd.Example, -1) {
			target, args, err := stockCommands().Find(strings.Fields(match[1]))
			err = cmp.Or(err, target.ParseFlags(args))
			if err != nil || (target.HasSubCommands() && !target.HasAvailableLocalFlags()) {
				t.Errorf("the example %q does not parse: %v", match[0], err)
			}
		}
	})
}

// listedCommands returns the output of a request for help, and the commands in it.
func listedCommands(t *testing.T, args ...string) (help string, names []string) {
	var out strings.Builder
	if code := Execute(t.Context(), Options{}, Process{Args: args, Stdout: &out, Stderr: &out, Signals: make(chan os.Signal)}); code != 0 {
		t.Fatalf("%v: exit code %d: %s", args, code, &out)
	}
	for _, match := range regexp.MustCompile(`(?m)^  ([a-z]+) +[A-Z][a-z]`).FindAllStringSubmatch(out.String(), -1) {
		names = append(names, match[1])
	}
	return out.String(), names
}

func TestHelpFitsOneScreenAndLeadsToAllCommands(t *testing.T) {
	for _, args := range [][]string{{}, {"--help"}, {"help"}} {
		help, daily := listedCommands(t, args...)
		if got := strings.Join(daily, " "); got != "demo init run status stats publish jobs dlq failures pause resume" {
			t.Errorf("%v lists %s", args, got)
		}
		lines := strings.Split(help, "\n")
		isWide := slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80 })
		if len(lines) > 24 || isWide || !strings.Contains(help, "consumer help --all") {
			t.Errorf("%v prints:\n%s", args, help)
		}
	}
}

func TestTheFullHelpListsEachCommandOnce(t *testing.T) {
	_, listed := listedCommands(t, "help", "--all")
	var available []string
	for _, cmd := range stockCommands().Commands() {
		if cmd.IsAvailableCommand() {
			available = append(available, cmd.Name())
		}
	}
	slices.Sort(listed)
	if !slices.Equal(listed, available) {
		t.Errorf("the help lists %s, want %s: see helpGroups", listed, available)
	}
}
