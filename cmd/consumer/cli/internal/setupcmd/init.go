package setupcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
)

// initializedFiles is the report of init.
type initializedFiles struct {
	Created []string `json:"created"`
	Kept    []string `json:"kept"`
}

func initCommand(p *app.Program) *cobra.Command {
	var opts scaffold.Options
	var transport string
	var output *app.OutputFlag
	cmd := &cobra.Command{
		Use:   "init [DIRECTORY]",
		Short: "Create a config file and a compose file",
		Long: `Create a consumer.yaml and a compose.yaml, and print the commands that run the first job.

The config has one enabled process, retries that last for days, and the state and tracking
stores. They are on PostgreSQL with --transport=postgres, and otherwise on Redis. The queue
gets a name of its own. Existing files are never overwritten.

Without --transport, the process is on Redis. The config then also has disabled ones for
RabbitMQ and Kafka, and compose.yaml has all four brokers.`,
		Example: "  consumer init\n  consumer init --go --transport=postgres shop\n  consumer init --php shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, language := range scaffold.Languages() {
				if chosen, _ := cmd.Flags().GetBool(language.Name); !chosen {
					continue
				}
				if opts.Go || opts.Language != nil {
					return app.UsageErrorf("choose one of --go, --php, --python and --node")
				}
				opts.Language = &language
			}
			switch {
			case len(args) > 1:
				return app.UsageErrorf("init takes one directory, got %d", len(args))
			case opts.Checkout != "" && !opts.Go:
				return app.UsageErrorf("--checkout needs --go")
			}
			if cmd.Flags().Changed("transport") {
				broker, err := brokerNamed(transport)
				if err != nil {
					return err
				}
				opts.Broker = broker
			}
			opts.Listen, _ = p.Process.LookupEnv("CONSUMER_LISTEN")
			opts.VirtualEnv, _ = p.Process.LookupEnv("VIRTUAL_ENV")
			dir := cmp.Or(cmd.Flags().Arg(0), ".")
			result, err := scaffold.Write(dir, opts)
			if *output == app.OutputJSON {
				files := initializedFiles{Created: append([]string{}, result.Created...), Kept: append([]string{}, result.Kept...)}
				return cmp.Or(err, app.WriteJSON(cmd.OutOrStdout(), files))
			}
			for _, name := range result.Created {
				fmt.Fprintln(cmd.OutOrStdout(), "created", name)
			}
			for _, name := range result.Kept {
				fmt.Fprintln(cmd.OutOrStdout(), "kept   ", name, "(already exists)")
			}
			if len(result.Created) > 0 && err == nil {
				fmt.Fprint(cmd.OutOrStdout(), "\n", scaffold.NextSteps(p.Opts.Name, dir, opts, result))
			}
			return err
		},
	}
	output = app.AddOutputFlag(cmd)
	cmd.Flags().StringVar(&transport, "transport", "", "the project's only broker: postgres, redis, amqp or kafka")
	cmd.Flags().BoolVar(&opts.Go, "go", false, "also create a Go program with a handler and its test")
	cmd.Flags().StringVar(&opts.Checkout, "checkout", "", "clone of consumer that the new go.mod points to (default: the one this binary was built from)")
	for _, language := range scaffold.Languages() {
		cmd.Flags().Bool(language.Name, false, "also create a "+language.Title+" worker, a publisher and their library, unless it is installed")
	}
	return cmd
}

// brokerNamed returns the broker for a value of --transport.
func brokerNamed(name string) (*scaffold.Broker, error) {
	var names []string
	for _, broker := range scaffold.Brokers() {
		if broker.Name == name {
			return &broker, nil
		}
		names = append(names, broker.Name)
	}
	return nil, app.UsageErrorf("--transport=%s is not one of %s%s", name, strings.Join(names, ", "), app.DidYouMean("", name, names))
}
