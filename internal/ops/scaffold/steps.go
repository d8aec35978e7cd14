package scaffold

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// NextSteps returns the text that tells how to run the first job of the project that Write has created
// in dir. Each indented line is a shell command. program is the name of the command line.
func NextSteps(program, dir string, opts Options, result Result) string {
	if opts.Go {
		program = "go run ."
	}
	broker := opts.broker()
	var first []string
	if filepath.Clean(dir) != "." {
		first = append(first, "cd "+shellPath(dir))
	}
	installed := opts.installation(dir)
	if installed != nil && installed.activation != "" {
		first = append(first, installed.activation)
	}
	second := slices.Clone(first)
	needsModule := opts.Go && !slices.Contains(result.Created, "go.sum")
	if needsModule {
		first = append(first, "go mod tidy")
	}
	if slices.Contains(result.Created, "compose.yaml") {
		first = append(first, "docker compose up --wait "+strings.Join(broker.Services, " "))
	}
	if broker.Store == "postgres" {
		first = append(first, program+" db migrate")
	}
	first = append(first, program+" run --all")
	second = append(second, publishCommand(program, opts), program+" status", program+" jobs ls")

	var text strings.Builder
	if !slices.Contains(result.Created, "consumer.yaml") {
		fmt.Fprintf(&text, "Your config was kept. These steps need %s.\n", configNeeds(opts))
	}
	if !slices.Contains(result.Created, "compose.yaml") {
		fmt.Fprintf(&text, "Your compose file was kept. These steps need a running %s.\n", strings.Join(broker.Services, " and "))
	}
	fmt.Fprintf(&text, "Start the worker:\n\n  %s\n\n", strings.Join(first, "\n  "))
	fmt.Fprintf(&text, "Then, in a second terminal:\n\n  %s\n\n", strings.Join(second, "\n  "))
	if broker.Store == "postgres" {
		text.WriteString("For a database of your own, set POSTGRES_URL with ?search_path=NAME, so that the tables get their own schema.\n")
	}
	if needsModule {
		fmt.Fprintf(&text, "If Go cannot download consumer, point to a clone of it: go mod edit -replace %s=CLONE\n", modulePath)
	}
	fmt.Fprintf(&text, "The dashboard is at http://%s. The worker prints a link that signs you in.\n", cmp.Or(opts.Listen, "127.0.0.1:9090"))
	fmt.Fprintf(&text, "To try it without any server, use `%s run --all --embedded` and publish on the dashboard's Jobs page.\n", program)
	return text.String()
}

func publishCommand(program string, opts Options) string {
	if opts.Language != nil {
		return opts.Language.Program + " publish" + opts.Language.Extension
	}
	job := "--type=demo.hello"
	if opts.Go {
		job = `--type=order.close --payload='{"id":7}'`
	}
	return fmt.Sprintf("%s publish --process=%s %s", program, opts.broker().Process(), job)
}

// configNeeds lists the parts of the template that the steps rely on.
func configNeeds(opts Options) string {
	const sections = "state, tracking, admin.listen and "
	if opts.Language != nil {
		return sections + fmt.Sprintf(`the handler "*": {worker: {command: [%s, worker%s]}}`, opts.Language.Program, opts.Language.Extension)
	}
	return sections + "a process named " + opts.broker().Process()
}

var plainPath = regexp.MustCompile(`^[\w./-]+$`)

// shellPath returns a path as one argument of a shell command.
func shellPath(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	if plainPath.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
