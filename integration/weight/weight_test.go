// Package weight keeps programs light to compile and to link; see "Weight" in DESIGN.md.
package weight

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

const module = "github.com/goconsumer/consumer"

func runGo(t *testing.T, args ...string) string {
	t.Helper()
	testenv.NotShort(t)
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Stderr = &stderr
	printed, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v: %s", args[0], err, &stderr)
	}
	return string(printed)
}

// objectsOf compiles what the arguments of go list select, and returns the object file of each import path.
func objectsOf(t *testing.T, args ...string) map[string]string {
	t.Helper()
	objects := map[string]string{}
	for line := range strings.Lines(runGo(t, append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, args...)...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		objects[path] = file
	}
	return objects
}

func sizeOf(t *testing.T, file string) int64 {
	t.Helper()
	info, err := os.Stat(file)
	testenv.Must(t, err)
	return info.Size()
}

func TestAUsersPackageHasASmallObjectFile(t *testing.T) {
	testenv.Full(t)
	limits := map[string]int64{"jobs": 380_000, "postgres": 300_000}
	objects := objectsOf(t, "./testdata/jobs", "./testdata/postgres")
	if len(objects) != 2 {
		t.Fatalf("got the objects %v", objects)
	}
	for path, file := range objects {
		size, limit := sizeOf(t, file), limits[filepath.Base(path)]
		t.Logf("%s: %d bytes", path, size)
		if size > limit {
			t.Errorf("%s has %d bytes, want at most %d: go tool nm %s lists the code that it repeats", path, size, limit, file)
		}
	}
}

func TestOnlyCallersOfGoRedisCompileItsMethods(t *testing.T) {
	callers := []string{
		"/internal/recordstore/redisstore", "/internal/state/redisstate",
		"/transport/redis", "/transport/redis/embedded",
	}
	for name := range strings.FieldsSeq("broker claim deadlist delay doctor health lease library publish settle") {
		callers = append(callers, "/transport/redis/internal/"+name)
	}
	// The compiler repeats the client's methods for this type.
	marker := []byte("go.shape.struct { *github.com/redis/go-redis/v9.baseClient")
	found := false
	for path, file := range objectsOf(t, "-deps", module+"/cmd/consumer", module+"/consumertest") {
		own, isOwn := strings.CutPrefix(path, module)
		if !isOwn {
			continue
		}
		object, err := os.ReadFile(file)
		testenv.Must(t, err)
		if !bytes.Contains(object, marker) {
			continue
		}
		found = true
		if !slices.Contains(callers, own) {
			t.Errorf("%s uses a type that leads to go-redis's client", path)
		}
	}
	if !found {
		t.Error("no package has the marker: update it, or remove this test if the compiler no longer repeats the methods")
	}
}

func TestTheSmallestWorkersImportOnlyWhatTheyUse(t *testing.T) {
	for name, otherBroker := range map[string]string{"postgres": "github.com/redis/", "redis": "github.com/jackc/"} {
		unused := []string{otherBroker, "github.com/prometheus/", "google.golang.org/protobuf/"}
		for path := range strings.FieldsSeq(runGo(t, "list", "-deps", "./testdata/"+name)) {
			if slices.ContainsFunc(unused, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
				t.Errorf("the worker on %s imports %s: go list -deps -f '{{.ImportPath}} {{.Imports}}' shows through which package", name, path)
			}
		}
	}
}

// link returns the size and the symbols of a program in testdata.
func link(t *testing.T, name string) (size int64, symbols string) {
	t.Helper()
	binary := filepath.Join(t.TempDir(), name)
	runGo(t, "build", "-o", binary, "./testdata/"+name)
	return sizeOf(t, binary), runGo(t, "tool", "nm", binary)
}

func TestTheSmallestWorkersLinkOnlyWhatTheyUse(t *testing.T) {
	testenv.Full(t)
	optional := map[string]string{
		"templates":          "text/template.(*state).walk",
		"the YAML parser":    "github.com/goccy/go-yaml/parser.Parse",
		"the HTTP handler":   module + "/internal/builtin.HTTP",
		"resident workers":   module + "/internal/builtin.(*WorkerPool).Attach",
		"Prometheus metrics": module + "/internal/feature/metrics.New",
		"posts to a webhook": module + "/internal/ops/webhook.Run",
	}
	_, all := link(t, "everything")
	for name, limit := range map[string]int64{"postgres": 29_000_000, "redis": 29_400_000} {
		size, symbols := link(t, name)
		t.Logf("%s: %d bytes", name, size)
		if size > limit {
			t.Errorf("the worker on %s has %d bytes, want at most %d", name, size, limit)
		}
		for part, symbol := range optional {
			if !strings.Contains(all, symbol) {
				t.Fatalf("a program with %s has no symbol %s: name another one", part, symbol)
			}
			if strings.Contains(symbols, symbol) {
				t.Errorf("the worker on %s links %s: go build -ldflags=-dumpdep shows the way to %s", name, part, symbol)
			}
		}
		linksPostgresStore := strings.Contains(symbols, module+"/internal/recordstore/pgstore.(*Store).Modify")
		if linksPostgresStore != (name == "postgres") {
			t.Errorf("the worker on %s links the PostgreSQL record store: %t", name, linksPostgresStore)
		}
	}
}
