package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/transport"
)

// processObject is one row of the topology commands.
type processObject struct {
	Process string `json:"process"`
	transport.Object
}

func topologyCommand(p *app.Program) *cobra.Command {
	return app.Group(&cobra.Command{
		Use:     "topology",
		Short:   "Compare or create queues, exchanges and topics",
		Example: "  consumer topology diff",
	}, topologyAction(p, describe.DiffTopology, &cobra.Command{
		Use:     "diff",
		Short:   "Compare the broker's objects with the config",
		Long:    "Compare the broker's objects with the config. The exit code is 1 if one is missing or differs. --process also takes topics.",
		Example: "  consumer topology diff --process=orders",
	}), topologyAction(p, describe.ApplyTopology, &cobra.Command{
		Use:     "apply",
		Short:   "Create the missing objects",
		Long:    "Create the missing objects, even if the process or topic has declare: none. Nothing is deleted.",
		Example: "  consumer topology apply --process=orders",
	}))
}

func topologyAction(p *app.Program, action func(context.Context, *host.Connections, string) ([]transport.Object, error), cmd *cobra.Command) *cobra.Command {
	var names []string
	app.AddProcessesFlag(cmd, &names, app.AllEnabledByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.Args = app.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, picked, topics, err := app.OpenProcessesAndTopics(p, names)
		if err != nil {
			return err
		}
		rows := []processObject{}
		var failed error
		for _, process := range append(topics, picked...) {
			kind := "process"
			if process.Topic != nil {
				kind = "topic"
			}
			objects, err := action(cmd.Context(), service.Connections, process.Name)
			if err != nil {
				failed = errors.Join(failed, app.BrokerError(fmt.Errorf("%s %s: %w", kind, process.Name, err)))
			}
			for _, object := range objects {
				rows = append(rows, processObject{process.Name, object})
			}
		}
		return cmp.Or(app.Render(cmd, *output, rows, printTopology), failed, topologyExit(rows))
	}
	return cmd
}

func printTopology(w io.Writer, rows []processObject) {
	t := app.NewTable(w, "process", "kind", "name", "state", "detail")
	for _, row := range rows {
		t.AppendRow([]any{row.Process, row.Kind, row.Name, row.State, row.Detail})
	}
	t.Render()
}

func topologyExit(rows []processObject) error {
	counts := map[transport.ObjectState]int{}
	for _, row := range rows {
		counts[row.State]++
	}
	missing, different := counts[transport.ObjectMissing], counts[transport.ObjectDifferent]
	if missing+different == 0 {
		return nil
	}
	return fmt.Errorf("%d missing, %d different: topology apply creates missing objects, except other programs' topics, and leaves existing ones unchanged", missing, different)
}
