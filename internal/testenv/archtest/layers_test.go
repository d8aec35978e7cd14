package archtest

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readLayers returns the diagram of DESIGN.md, lowest layer first.
func readLayers(t *testing.T) (layers [][]string) {
	design, err := os.ReadFile(path.Join(root, "DESIGN.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(design), "\n## Packages\n")
	diagram := strings.Split(section, "```\n")[1]
	for _, row := range regexp.MustCompile(`(?m)^[A-Z]* +([^│\n]+)`).FindAllStringSubmatch(diagram, -1) {
		layers = slices.Insert(layers, 0, strings.Fields(row[1]))
	}
	return layers
}

// layerOf finds the longest entry that is dir or a parent of it, or returns -1.
func layerOf(layers [][]string, dir string) int {
	layer, longest := -1, 0
	for i, entries := range layers {
		for _, entry := range entries {
			if strings.HasPrefix(dir+"/", entry+"/") && len(entry) > longest {
				layer, longest = i, len(entry)
			}
		}
	}
	return layer
}

// importGraph maps each directory to the imports of its non-test files. Packages of this
// module appear as their directories.
type importGraph map[string][]string

func readGraph(t *testing.T) importGraph {
	graph := importGraph{}
	eachGoFile(t, func(file string) {
		if strings.HasSuffix(file, "_test.go") {
			return
		}
		for _, imported := range importsOf(t, file) {
			if rest, ours := strings.CutPrefix(imported, module); ours {
				imported = path.Clean("." + rest)
			} else {
				imported = "external:" + imported
			}
			graph[path.Dir(file)] = append(graph[path.Dir(file)], imported)
		}
	})
	if !slices.Contains(graph["."], "core") {
		t.Fatal("the root package was not read")
	}
	return graph
}

// reachable returns the given packages and everything that they import, transitively.
func (g importGraph) reachable(all ...string) []string {
	for i := 0; i < len(all); i++ {
		for _, imported := range g[all[i]] {
			if !slices.Contains(all, imported) {
				all = append(all, imported)
			}
		}
	}
	return all
}

func TestImportsPointDownTheLayers(t *testing.T) {
	t.Parallel()
	graph, layers := readGraph(t), readLayers(t)
	for dir := range graph {
		if strings.HasSuffix(dir, "/internal/testqueue") { // a test fixture that needs its driver's internal packages
			continue
		}
		from := layerOf(layers, dir)
		if from < 0 {
			t.Errorf("%s is in no layer: add it to the diagram in DESIGN.md", dir)
		}
		for _, imported := range graph.reachable(dir) {
			if from >= 0 && layerOf(layers, imported) > from {
				t.Errorf("%s depends on %s, which is in a higher layer", dir, imported)
			}
		}
	}
}

func TestOnlyTheDefaultListAndTheShimImportTransports(t *testing.T) {
	t.Parallel()
	allowed := regexp.MustCompile(`_test\.go$|^cmd/consumer/(main\.go|cli/internal/app/transports\.go)|^(transport|integration|examples|internal/embeddedkafka|internal/testenv|internal/config/reference)/`)
	eachGoFile(t, func(file string) {
		for _, imported := range importsOf(t, file) {
			_, isDriver := driverOf(strings.TrimPrefix(imported, module+"/") + "/")
			if (isDriver || imported == module+"/transport/all" || imported == module+"/internal/embeddedkafka") && !allowed.MatchString(file) {
				t.Errorf("%s imports %s: take a transport.Set instead", file, imported)
			}
		}
	})
}

func TestARedisProgramImportsNothingHeavy(t *testing.T) {
	t.Parallel()
	heavy := regexp.MustCompile(`franz-go|amqp091|miniredis|cobra|testcontainers|jackc/|go-sql-driver|/huma|otel/sdk`)
	for _, imported := range readGraph(t).reachable(".", "consumertest", "transport/redis") {
		if heavy.MatchString(imported) {
			t.Errorf("the root package or transport/redis depends on %s", imported)
		}
	}
}

func TestAProgramImportsNoRedisClientUnlessItUsesRedis(t *testing.T) {
	t.Parallel()
	for _, imported := range readGraph(t).reachable(".", "consumertest", "tracking", "transport/postgres") {
		if strings.Contains(imported, "go-redis") {
			t.Errorf("the root package or transport/postgres depends on %s: let the Redis driver supply what needs it", imported)
		}
	}
}
