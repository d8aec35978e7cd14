package cli

import (
	"io"
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
)

// changing lists the commands that change shared data.
var changing = []string{
	"breakers close", "breakers open", "concurrency reset", "concurrency set", "db migrate", "dlq edit", "dlq purge", "dlq replay", "empty", "erase",
	"hosts forget", "jobs cancel", "jobs edit", "jobs reschedule", "jobs retry", "jobs rm", "move", "notify silence", "pause", "reassign", "restart", "resume", "rewind",
	"limits reset", "limits set",
	"schedules create", "schedules pause", "schedules resume", "schedules rm", "schedules run", "schedules update",
	"start", "stop", "topology apply", "workflows cancel", "workflows retry", "workflows rm", "workflows signal",
}

func TestEveryCommandThatChangesSomethingIsAudited(t *testing.T) {
	p := &app.Program{Opts: app.Options{Name: "consumer"}}
	eachCommand(rootCommand(p, io.Discard), func(cmd *cobra.Command) {
		name := app.CommandName(cmd)
		changes := slices.Contains(changing, name)
		switch {
		case changes && !app.IsAudited(cmd):
			t.Errorf("%s is not audited: remove it from unaudited in audit_record.go", name)
		case !changes && app.IsAudited(cmd):
			t.Errorf("%s is new. If it changes something, add it to changing in this test; its flags and arguments "+
				"become the target in the audit trail. Otherwise add it to unaudited in audit_record.go.", name)
		case !changes && cmd.Flags().Lookup("dry-run") != nil:
			t.Errorf("%s has --dry-run, so it changes something and must be audited", name)
		case changes && (cmd.PersistentPreRunE != nil || (cmd.Parent().HasParent() && cmd.Parent().PersistentPreRunE != nil)):
			t.Errorf("%s has a PersistentPreRunE, which replaces the one that begins the audit", name)
		}
	})
}
