package frameworks

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// newGeneratedNestProject builds what nest new writes, with one more module. The project has no tests, because
// their runner needs a newer Node.js than the library does.
func newGeneratedNestProject(t *testing.T) nestProject {
	t.Helper()
	p := newEmptyNestProject(t, "generated")
	nest := filepath.Join(p.packages, ".bin/nest")
	p.run(nil, nest, "new", "shop", "--directory=.", "--observe", "--no-interactive", "--skip-git", "--skip-install", "--skip-skills", "--skip-tests")
	// npm would install the packages that the project names, which are in the parent directory.
	testenv.Must(t, os.CopyFS(filepath.Join(p.dir, "node_modules/goconsumer"), os.DirFS("../../sdk/node")))
	testenv.Must(t, os.CopyFS(filepath.Join(p.dir, "src"), os.DirFS("testdata/bullmq/generated/src")))
	root, err := os.ReadFile(filepath.Join(p.dir, "src/app.module.ts"))
	testenv.Must(t, err)
	p.write("src/app.module.ts", "import { MailModule } from './mail.module.js';\n"+strings.Replace(string(root), "imports: [", "imports: [MailModule,", 1))
	p.run(nil, nest, "build")
	return p
}

// startGenerated starts the project. The collector gets the reports of @nestjs/observe, and of the add-ons that env loads.
func startGenerated(p nestProject, env ...string) (*nestApp, *collector) {
	p.t.Helper()
	service := startCollector(p.t)
	redis := "REDIS_PORT=" + port(testredis.Start(p.t).Addr)
	app := p.deployAs("shop", slices.Concat(service.env, env, []string{redis})...)
	app.startWeb(func() {})
	return app, service
}

func TestProcessorsOfAGeneratedNestJSProjectHaveTheirWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	app, _ := startGenerated(newGeneratedNestProject(t))
	app.post("/mail/send")
	app.awaitNotes("completed", 5)
	app.post("/scoped")
	app.awaitNotes("ran", 6)
	want := append(slices.Repeat([]string{"mail 2"}, 5), "scoped 1")
	if got := app.notes("ran"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if processes := app.run(app.env, "node", "node_modules/goconsumer/lib/nestjs/cli.cjs", "list"); !strings.Contains(processes, "scoped") {
		t.Errorf("consumer-nestjs does not find the processors:\n%s", processes)
	}
}
