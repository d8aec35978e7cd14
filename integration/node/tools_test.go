package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// The unit tests of the library are in testdata/project/unit.
func TestUnitTestsPassWithJestsDefaults(t *testing.T) {
	p := newProject(t)
	contains(t, p.run(p.bin+"/jest", "--runInBand", "--cacheDirectory="+t.TempDir()), "Test Suites: 5 passed")
}

func TestTypesCompileInEachModuleSystem(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ module, source, output string }{
		"CommonJS":      {"commonjs", "typed.ts", "typed.js"},
		"Node16Require": {"node16", "typed.cts", "typed.cjs"},
		"Node16Import":  {"node16", "typed.mts", "typed.mjs"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t)
			testenv.Must(t, os.Rename(filepath.Join(p.dir, "typed.ts"), filepath.Join(p.dir, c.source)))
			p.run(p.bin+"/tsc", "--strict", "--target", "es2020", "--lib", "es2020", "--types", "node", "--module", c.module, c.source)
			contains(t, p.run("node", c.output), "total 14")
		})
	}
}

func TestRequireAndImportGiveTheSameClasses(t *testing.T) {
	p := newProject(t)
	const program = `const required = require("goconsumer");
		import("goconsumer").then((imported) => console.log(Object.keys(required).every((name) => imported[name] === required[name]), required.Fail.name))`
	contains(t, p.run("node", "--eval", program), "true Fail")
}
