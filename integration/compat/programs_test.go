package compat

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/compat/internal/names"
	"github.com/goconsumer/consumer/integration/internal/sample"
	"github.com/goconsumer/consumer/internal/testenv"
)

// program is a package of Go code in the release's docs.
type program struct {
	// key is a sample's page and line, an example's directory, or DIRECTORY/Example for a package's Example functions.
	key string
	// page is the Markdown page of a sample, and empty for an example.
	page  string
	files []names.File
}

// surroundings declares what the release's samples take for granted. A sample gets those lines whose name it does not declare.
var surroundings = []string{
	"type Order struct{ ID int }",
	"type Export struct{ Rows int }",
	"type Video struct{ ID int }",
	"type Size struct{ Lines int }",
	"type Mail struct{}",
	"type Visit struct{ Path string }",
	`var CloseOrder = consumer.Define[Order]("orders", "order.close")`,
	`var SendReceipt = consumer.Define[Order]("orders", "order.receipt")`,
	"var pool *pgxpool.Pool",
	"var client *consumer.Client",
	"var errCardDeclined, errOrderDeleted, errGatewayBusy, errNotPaidYet error",
	"var charge func(context.Context, Order) error",
	"var checkout func(context.Context, *consumer.Client)",
	"var handlers func(*consumer.Worker)",
}

// sampleImports are the packages that the release's samples use without importing them.
var sampleImports = []string{
	"context", "database/sql", "encoding/json", "errors", "fmt", "log", "net/http", "os", "os/signal", "strings", "syscall", "testing", "time",
	"github.com/jackc/pgx/v5", "github.com/jackc/pgx/v5/pgxpool",
	module, module + "/consumertest", module + "/database", module + "/database/postgres", module + "/integration", module + "/processes/admin",
	module + "/core", module + "/tracking", module + "/transport/all", module + "/transport/amqp", module + "/transport/redis",
}

// oneProgram is the page whose samples are the files of one package.
const oneProgram = "docs/guide/getting-started.md"

// samplePrograms returns the Go samples that are whole declarations.
func samplePrograms(t *testing.T) []program {
	var programs []program
	for _, page := range markdownPages(t) {
		for i, block := range sample.Blocks(read(t, releaseDir(t), page), "go") {
			file := names.File{Place: fmt.Sprintf("%s:%d", page, block.Line), Source: wholeFile(block.Text)}
			if _, err := parser.ParseFile(token.NewFileSet(), "", file.Source, parser.SkipObjectResolution); err != nil {
				continue // It is a fragment, of which only the names are checked.
			}
			if page != oneProgram || i == 0 {
				programs = append(programs, program{key: file.Place, page: page})
			}
			last := &programs[len(programs)-1]
			last.files = append(last.files, file)
		}
	}
	return programs
}

func wholeFile(code string) string {
	if strings.HasPrefix(code, "package ") {
		return code
	}
	var declarations string
	for _, line := range surroundings {
		keywordAndName := strings.Join(strings.Fields(line)[:2], " ")
		if !strings.Contains(code, keywordAndName+" ") {
			declarations += line + "\n"
		}
	}
	return sample.GoFile(declarations+code, sampleImports)
}

// exampleModules are the examples that have a go.mod. The page of the examples lists integration/example too.
var exampleModules = []string{"examples/nats", "integration/example"}

// helpers declares what Example functions take from their package's other tests.
var helpers = map[string][]names.File{
	"Example": {{Place: "helpers.go", Source: `package consumer_test; import "context"; var closeNothing func(context.Context, Order) error`}},
}

// examplePrograms returns the packages of the examples, and the Example functions of each public package.
func examplePrograms(t *testing.T) []program {
	var programs []program
	err := fs.WalkDir(os.DirFS(releaseDir(t)), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" {
			return err
		}
		file := names.File{Place: name, Source: read(t, releaseDir(t), name)}
		key := exampleKey(file)
		if key == "" {
			return nil
		}
		i := slices.IndexFunc(programs, func(p program) bool { return p.key == key })
		if i < 0 {
			i = len(programs)
			programs = append(programs, program{key: key, files: slices.Clone(helpers[key])})
		}
		programs[i].files = append(programs[i].files, file)
		return nil
	})
	testenv.Must(t, err)
	return programs
}

// exampleKey returns "" for a file that is no example, or that a user could not compile.
func exampleKey(file names.File) string {
	dir := path.Dir(file.Place)
	if strings.Contains(file.Source, `"`+module+"/internal/") || strings.Contains("/"+file.Place, "/internal/") {
		return ""
	}
	if strings.HasPrefix(dir, "examples/") || slices.Contains(exampleModules, dir) {
		return dir
	}
	if strings.HasSuffix(file.Place, "_test.go") && strings.Contains(file.Source, "\nfunc Example") {
		return path.Join(dir, "Example")
	}
	return ""
}
