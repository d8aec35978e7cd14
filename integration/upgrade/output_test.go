package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// output is the JSON that a release has printed for a command.
type output struct {
	Args    []string
	Printed any
}

type outputs []output

func remember(old e2e.CLI, commands ...[]string) outputs {
	old.T.Helper()
	var all outputs
	for _, args := range commands {
		var printed any
		old.Decode(&printed, args...)
		all = append(all, output{Args: args, Printed: printed})
	}
	return all
}

// expectOf expects the current build to print every value that the release has printed.
func (all outputs) expectOf(current e2e.CLI) {
	current.T.Helper()
	for _, want := range all {
		var got any
		current.Decode(&got, want.Args...)
		if !includes(got, want.Printed) {
			current.T.Errorf("%v:\n got %v\nwant %v", want.Args, got, want.Printed)
		}
	}
}

// includes compares JSON values, allowing further members in got's objects.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, value := range want {
			ok = ok && includes(object[name], value)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, includes)
	}
	return got == want
}

// bothStreams is CLI.Command that adds stderr, where stats describes the keys.
func bothStreams(c e2e.CLI, args []string) string {
	c.T.Helper()
	code, stdout, stderr := c.Run(c.Binary, args...)
	if code != 0 {
		c.T.Fatalf("%v: exit code %d: %s%s", args, code, stdout, stderr)
	}
	return stdout + stderr
}

// wantPrinted expects a text in the output of a command.
func wantPrinted(c e2e.CLI, text string, args ...string) {
	c.T.Helper()
	printed := bothStreams(c, args)
	if !strings.Contains(printed, text) {
		c.T.Errorf("%v: want %q in:\n%s", args, text, printed)
	}
}

// awaitPrinted repeats a command until its output has a text.
func awaitPrinted(c e2e.CLI, text string, args ...string) {
	c.T.Helper()
	e2e.Eventually(c.T, limit, fmt.Sprint(args, " prints ", text), func() bool { return strings.Contains(bothStreams(c, args), text) })
}

// awaitStatus repeats status, whatever its exit code, until it prints a text.
func awaitStatus(c e2e.CLI, text string) {
	c.T.Helper()
	e2e.Eventually(c.T, limit, "status prints "+text, func() bool {
		_, stdout, _ := c.Run(c.Binary, "status")
		return strings.Contains(stdout, text)
	})
}

func wantExit78(c e2e.CLI, text string, args ...string) {
	c.T.Helper()
	code, stdout, stderr := c.Run(c.Binary, args...)
	if code != cli.ExitConfig || !strings.Contains(stdout+stderr, text) {
		c.T.Errorf("%v: exit code %d, want 78 and %q: %s%s", args, code, text, stdout, stderr)
	}
}
