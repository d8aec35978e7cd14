package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/scaffold"
)

func (p *program) initCommand() *cobra.Command {
	var opts scaffold.Options
	cmd := &cobra.Command{
		Use:   "init [DIRECTORY]",
		Short: "Create a config file and a compose file",
		Long: "Create a commented consumer.yaml and a compose.yaml with Redis, RabbitMQ and Kafka.\n" +
			"Existing files are never overwritten.",
		Example: "  consumer init\n  consumer init --go shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return usageErrorf("init takes one directory, got %d", len(args))
			case opts.Checkout != "" && !opts.Go:
				return usageErrorf("--checkout needs --go")
			}
			dir := cmp.Or(cmd.Flags().Arg(0), ".")
			result, err := scaffold.Write(dir, opts)
			for _, name := range result.Created {
				fmt.Fprintln(cmd.OutOrStdout(), "created", name)
			}
			for _, name := range result.Kept {
				fmt.Fprintln(cmd.OutOrStdout(), "kept   ", name, "(already exists)")
			}
			if len(result.Created) > 0 && err == nil {
				p.printNextSteps(cmd.OutOrStdout(), dir, opts.Go)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&opts.Go, "go", false, "also create a Go program with a handler and its test")
	cmd.Flags().StringVar(&opts.Checkout, "checkout", "", "clone of consumer that the new go.mod points to (default: the one this binary was built from)")
	return cmd
}

func (p *program) printNextSteps(w io.Writer, dir string, withGo bool) {
	fmt.Fprintf(w, "\nNext, in the directory %q:\n", dir)
	program, job := p.opts.Name, "--type=demo.hello"
	if withGo {
		program, job = "go run .", `--type=order.close --payload='{"id":7}'`
		fmt.Fprintln(w, "  go mod tidy && go test")
	}
	fmt.Fprintln(w, "  docker compose up --wait redis")
	fmt.Fprintf(w, "  %s publish --process=job-redis %s\n  %[1]s run --process=job-redis\n", program, job)
}
