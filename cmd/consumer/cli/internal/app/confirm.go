package app

import (
	"bufio"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// errNotConfirmed is returned when the user does not confirm a change.
var errNotConfirmed = errors.New("nothing was changed")

// Confirm asks before a command destroys or reruns jobs. Without a terminal it needs yes. The question
// has no question mark, as in "Cancel 4 jobs".
func (p Process) Confirm(cmd *cobra.Command, yes bool, question string) error {
	if yes {
		cmd.PrintErrln(question + ".")
		return nil
	}
	if !p.CanAsk() {
		return UsageErrorf("this would %s: add --yes to confirm", strings.ToLower(question[:1])+question[1:])
	}
	cmd.PrintErr(question + "? [y/N] ")
	answer, err := Interruptible(cmd.Context(), func() (string, error) {
		line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n') // EOF ends the answer.
		return strings.ToLower(strings.TrimSpace(line)), nil
	})
	if err != nil {
		cmd.PrintErrln()
		return fmt.Errorf("%w: %w", errNotConfirmed, cmd.Context().Err())
	}
	if answer != "y" && answer != "yes" {
		return errNotConfirmed
	}
	return nil
}

// CanAsk reports whether somebody could answer a question.
func (p Process) CanAsk() bool { return IsTerminal(p.Stdin) }

// IsInteractive reports whether all three streams are terminals. Only then does a command ask if scripts may run
// it without --yes. A script that is started at a terminal inherits stdin, but usually redirects the output.
func (p Process) IsInteractive() bool {
	return p.CanAsk() && IsTerminal(p.Stdout) && IsTerminal(p.Stderr)
}
