package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/scaffold"
)

func (p *program) initCommand() *cobra.Command {
	var opts scaffold.Options
	cmd := &cobra.Command{
		Use:   "init [DIRECTORY]",
		Short: "Create a config file and a compose file",
		Long: "Create a commented consumer.yaml and a compose.yaml with Redis, RabbitMQ, Kafka and PostgreSQL.\n" +
			"Existing files are never overwritten.",
		Example: "  consumer init\n  consumer init --go shop\n  consumer init --php shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, language := range scaffold.Languages() {
				if chosen, _ := cmd.Flags().GetBool(language.Name); !chosen {
					continue
				}
				if opts.Go || opts.Language != nil {
					return usageErrorf("choose one of --go, --php, --python and --node")
				}
				opts.Language = &language
			}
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
				p.printNextSteps(cmd.OutOrStdout(), dir, opts, result)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&opts.Go, "go", false, "also create a Go program with a handler and its test")
	cmd.Flags().StringVar(&opts.Checkout, "checkout", "", "clone of consumer that the new go.mod points to (default: the one this binary was built from)")
	for _, language := range scaffold.Languages() {
		cmd.Flags().Bool(language.Name, false, "also create a "+language.Title+" worker, a publisher and a copy of their library")
	}
	return cmd
}

func (p *program) printNextSteps(w io.Writer, dir string, opts scaffold.Options, result scaffold.Result) {
	fmt.Fprintf(w, "\nNext, in the directory %q:\n", dir)
	if l := opts.Language; l != nil {
		if !slices.Contains(result.Created, "consumer.yaml") {
			fmt.Fprintf(w, "  # your config needs tracking, admin.listen and the handler \"*\": {worker: {command: [%s, worker%s]}}\n", l.Program, l.Extension)
		}
		fmt.Fprintf(w, "  %s run --all --embedded\n  %s publish%s    # in a second terminal\n", p.opts.Name, l.Program, l.Extension)
		return
	}
	program, job := p.opts.Name, "--type=demo.hello"
	if opts.Go {
		program, job = "go run .", `--type=order.close --payload='{"id":7}'`
		fmt.Fprintln(w, "  go mod tidy && go test")
	}
	fmt.Fprintln(w, "  docker compose up --wait redis")
	fmt.Fprintf(w, "  %s publish --process=job-redis %s\n  %[1]s run --process=job-redis\n", program, job)
	if slices.Contains(result.Created, "consumer.yaml") {
		fmt.Fprintf(w, "\nFor PostgreSQL, enable postgres and job-postgres in consumer.yaml, and run `%s db migrate`.\n", program)
	}
}
