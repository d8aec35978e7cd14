package jobcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/wiring"
)

type abandonReport struct {
	Abandoned []address.Address `json:"abandoned"`
}

func abandonAddresses(p *app.Program, cmd *cobra.Command, service *wiring.Service, flags moveFlags, output app.OutputFlag) error {
	given, err := move.Abandon(cmd.Context(), service.ForMove(), flags.process, true)
	if err != nil {
		return err
	}
	names := slicex.Map(given, func(old address.Address) string { return old.Describe() })
	places := strings.Join(names, " and ")
	text := "abandoned " + places
	switch {
	case len(given) == 0:
		given = []address.Address{}
		text = "process " + flags.process + " has no previous address"
	case flags.DryRun:
		text = "would abandon " + places
	default:
		err = p.Process.Confirm(cmd, flags.yes, "Give up the jobs in "+places)
		if err != nil {
			return err
		}
		p.Audit.Change().Start()
		given, err = move.Abandon(cmd.Context(), service.ForMove(), flags.process, false)
		if err != nil {
			return err
		}
	}
	return app.Render(cmd, output, abandonReport{Abandoned: given}, func(w io.Writer, _ abandonReport) { fmt.Fprintln(w, text) })
}
