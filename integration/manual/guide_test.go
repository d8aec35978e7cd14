package manual_test

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	formats "github.com/goconsumer/consumer/format/all"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/sample"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

func guidePages(t *testing.T) []string {
	pages, err := fs.Glob(os.DirFS(root), "docs/guide/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found %v, %v", pages, err)
	}
	return pages
}

func TestEveryConfigOfTheGuideFitsANewProject(t *testing.T) {
	t.Parallel()
	// These pages have a workflow, or add to a config that an application makes. Other tests follow them.
	others := []string{"workflows.md", "approvals.md", "laravel.md", "celery.md"}
	variables := map[string]string{"DATABASE_URL": "postgres://db/shop", "DB_PASSWORD": "secret"}
	options := config.Options{Transports: all.Transports(), Formats: formats.Formats(), LookupEnv: func(name string) (string, bool) {
		if strings.HasSuffix(name, "_TOKEN") {
			return "a-long-random-secret-for-" + name, true
		}
		return variables[name], variables[name] != ""
	}}
	project := sample.Merge(t, read(t, "consumer.yaml"), samples(t, "docs/guide/command-line.md", "yaml")[0])
	for _, page := range guidePages(t) {
		if slices.Contains(others, path.Base(page)) {
			continue
		}
		for _, code := range samples(t, page, "yaml") {
			// These add to a framework's config, with which integration/frameworks runs them.
			isOfFramework := path.Base(page) == "django.md" || path.Base(page) == "nestjs.md"
			if isOfFramework && strings.Contains(code, "order_by:") {
				continue
			}
			file := code
			if isWholeFile := strings.Contains(code, "\nstate:"); !isWholeFile {
				file = sample.Merge(t, project, code)
			}
			if _, err := config.Parse("consumer.yaml", []byte(file), options); err != nil {
				t.Errorf("%s: %v in\n%s", page, err, code)
			}
		}
	}
}

func TestEveryCommandOfTheGuideExistsWithItsFlags(t *testing.T) {
	t.Parallel()
	program := regexp.MustCompile(`(?m)^ *(?:consumer|\./shop|go run \.|go run \./cmd/consumer|php artisan consumer) ([^#\n]*)`)
	argument := regexp.MustCompile(`(?:'[^']*'|\S)+`)
	checked := 0
	for _, page := range guidePages(t) {
		for _, match := range program.FindAllStringSubmatch(strings.Join(samples(t, page, "sh"), ""), -1) {
			var args []string
			for _, word := range argument.FindAllString(match[1], -1) {
				args = append(args, strings.ReplaceAll(word, "'", ""))
			}
			// The flags are parsed before the help is printed.
			var help, stderr strings.Builder
			process := cli.Process{Args: append(args, "--help"), Stdout: &help, Stderr: &stderr, Signals: make(chan os.Signal)}
			code := cli.Execute(t.Context(), cli.Options{}, process)
			// An unknown subcommand gets the help of its parent.
			isUnknown := len(args) > 1 && !strings.HasPrefix(args[1], "-") && strings.Contains(help.String(), "[command]")
			if code != 0 || isUnknown {
				t.Errorf("%s: %s: exit code %d: %s", page, match[0], code, stderr.String())
			}
			checked++
		}
	}
	if checked < len(guidePages(t)) {
		t.Errorf("only %d commands were found", checked)
	}
}

// surroundings declares what the guide's Go samples take for granted.
const surroundings = `
type Order struct{ ID int }
type Export struct{ Rows int }
type Video struct{ ID int }
type Size struct{ Lines int }
type Mail struct{}
type Visit struct{ Path string }

var CloseOrder = consumer.Define[Order]("orders", "order.close")
var pool *pgxpool.Pool
var client *consumer.Client
var errCardDeclined, errOrderDeleted, errGatewayBusy, errNotPaidYet error
var charge func(context.Context, Order) error

func checkout(ctx context.Context, client *consumer.Client) { CloseOrder.Publish(ctx, client, Order{ID: 7}) }
`

// guideImports are the packages that a sample of the guide may use without importing them.
func guideImports() []string {
	const module = "github.com/goconsumer/consumer"
	return []string{
		"context", "database/sql", "errors", "fmt", "net/http", "os", "testing", "time", "github.com/jackc/pgx/v5", "github.com/jackc/pgx/v5/pgxpool",
		module, module + "/consumertest", module + "/database", module + "/database/postgres", module + "/integration", module + "/processes/admin",
		module + "/core", module + "/tracking", module + "/transport/all", module + "/transport/amqp", module + "/transport/redis",
	}
}

func TestEveryGoSampleOfTheGuideCompiles(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	project := newProject(e2e.NewBareLab(t, nil))
	for _, page := range guidePages(t) {
		for i, code := range samples(t, page, "go") {
			if strings.Contains(code, "consumertest.Run(t, handlers") || path.Base(page) == "getting-started.md" {
				continue // These need the other files of their program, with which other tests run them.
			}
			if !strings.HasPrefix(code, "package ") {
				code = sample.GoFile(surroundings+code, guideImports())
			}
			dir := filepath.Join(project, fmt.Sprint(strings.TrimSuffix(path.Base(page), ".md"), i))
			os.Mkdir(dir, 0o700)
			if err := os.WriteFile(filepath.Join(dir, "sample.go"), []byte(code), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	goCommand(t, project, "list", "-export", "./...")
}

func TestTheGuideChangesAPayloadBetweenTwoDeploys(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	project := newProject(e2e.NewBareLab(t, nil))
	all := samples(t, "docs/guide/retries.md", "go")
	code := sample.GoFile(all[len(all)-1], guideImports())
	dir := filepath.Join(project, "invite")
	testenv.Must(t, os.Mkdir(dir, 0o700))
	testenv.Must(t, os.WriteFile(filepath.Join(dir, "invite_test.go"), []byte(code), 0o600))
	if !strings.Contains(code, "func Test") {
		t.Fatalf("the last sample has no test:\n%s", code)
	}
	goCommand(t, project, "test", "./invite")
}
