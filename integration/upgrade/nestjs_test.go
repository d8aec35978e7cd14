package upgrade

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

const nestProgram = "testdata/nestjs/app.cjs"

// nestApp is nestProgram with the library and the host of one release.
type nestApp struct {
	*e2e.Lab
	host e2e.Binary
	env  []string
}

// newNestApp takes the root directory of the release.
func newNestApp(l *e2e.Lab, root string, host e2e.Binary) nestApp {
	packages, err := exec.Command("../../scripts/node-packages.sh", "integration/upgrade/testdata/nestjs").Output()
	if err != nil {
		testserver.Missing(l.T, "baseline", "scripts/node-packages.sh needs npm: "+err.Error())
	}
	library, err := filepath.Abs(filepath.Join(root, "sdk/node"))
	if err != nil {
		l.T.Fatal(err)
	}
	env := []string{
		"PATH=" + os.Getenv("PATH"),
		"NODE_PATH=" + strings.TrimSpace(string(packages)),
		"LIBRARY=" + library,
		"REDIS_URL=" + l.Broker.URL(),
	}
	return nestApp{Lab: l, host: host, env: env}
}

func (a nestApp) work() *e2e.Program {
	return a.Start(a.host, a.env, "run", "--all", `--app-config=["node", "`+nestProgram+`", "config"]`)
}

// step expects the assertions of a step to hold, and returns its output.
func (a nestApp) step(name string) string {
	a.T.Helper()
	program := a.StartShell(a.env, "node "+nestProgram+" "+name)
	code := program.Wait(time.Minute)
	if code != 0 {
		a.T.Fatalf("step %s: exit code %d: %s", name, code, program.Stderr.String())
	}
	return program.Stdout.String()
}

func (a nestApp) records() (records any) {
	a.T.Helper()
	err := json.Unmarshal([]byte(a.step("print")), &records)
	if err != nil {
		a.T.Fatal(err)
	}
	return records
}

func TestOldNestJSRecordsOpenWhole(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	matrix{releases: andRecent(keysRelease), brokers: []string{"Redis"}}.run(t, func(t *testing.T, u *upgrade) {
		u.Configure("{}")
		current := newNestApp(u.Lab, "../..", u.Binary)
		var want any
		u.restore("nestjs", notes{"records": &want}, func(old e2e.CLI) {
			app := newNestApp(u.Lab, sourceOf(t, u.release), old.Binary)
			host := app.work()
			app.step("run")
			host.Stop(limit)
			app.step("enqueue")
			want = app.records()
		})
		got := current.records()
		if !includes(got, want) {
			t.Errorf("the records:\n got %v\nwant %v", got, want)
		}
		current.work()
		current.step("finish")
	})
}
