package workers

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

var php = scaffold.Languages()[0]

// installPHP returns a project that has the library, and can load Doctrine, Predis and PHPUnit.
func installPHP(t *testing.T) (dir string) {
	testenv.Full(t)
	t.Parallel()
	err := exec.CommandContext(t.Context(), "php", "-r", `require "Doctrine/ORM/autoload.php"; require "Predis/autoload.php";`).Run()
	if err != nil {
		testserver.Missing(t, "php-frameworks", "Doctrine or Predis is not installed: run scripts/brokers.sh php-frameworks")
	}
	return install(t, php)
}

// startPHPApplication runs one worker of testdata/php/application.php. port is that of its database, or 0.
// process and settings are further keys of the process and of the worker.
func startPHPApplication(t *testing.T, dir, process, port, settings string) *app {
	worker := fmt.Sprintf("{worker: {command: [php, application.php, %q], count: 1, %s}}", port, settings)
	lab := e2e.NewRedisLab(t, config(process, worker)+"tracking: {transport: redis}\n")
	lab.Edit("admin: {", "admin: {token: "+token+", ")
	lab.Dir = dir
	host := lab.Start(e2e.Stock, nil, "run", "--all")
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, patience)
	return &app{language: php, lab: lab, host: host, url: "http://" + host.AdminAddr(), token: token}
}

// startPHPShop is startPHPApplication with a table of orders that holds the order 0. The host does not replace a
// failing worker by itself, so only the library can.
func startPHPShop(t *testing.T, attempts int) (*app, *testsql.Server) {
	dir := installPHP(t)
	server := testsql.Start(t, testsql.Postgres)
	db := server.Connect(t, "postgres://test@"+server.Addr()+"/postgres?sslmode=disable")
	db.Exec("CREATE TABLE orders (id integer PRIMARY KEY)")
	db.Exec("INSERT INTO orders VALUES (0)")
	_, port, err := net.SplitHostPort(server.Addr())
	testenv.Must(t, err)
	retry := fmt.Sprintf("retry: {max_attempts: %d, base_delay: 1ms}", attempts)
	return startPHPApplication(t, dir, retry, port, "max_failures: 0"), server
}

// storeOrders expects that 20 jobs succeed, and returns the number of their attempts.
func (a *app) storeOrders(t *testing.T, jobType string) (attempts int) {
	t.Helper()
	for id := 1; id <= 20; id++ {
		job := a.run(t, jobType, fmt.Sprintf("[%d]", id))
		if job.State != tracking.StateComplete {
			t.Fatalf("order %d is %s: %s", id, job.State, job.Error)
		}
		attempts += job.Attempt
	}
	return attempts
}

func TestPHPUnitRunsHandlersAndFakesTheClient(t *testing.T) {
	library := filepath.Join(installPHP(t), "vendor/goconsumer/consumer")
	report := execute(t, library, "", "phpunit", "--bootstrap=autoload.php", "--do-not-cache-result", "--fail-on-warning", "tests")
	contains(t, report, "OK (")
}

func TestDoctrineDuplicateKeyKillsNoLaterJob(t *testing.T) {
	shop, _ := startPHPShop(t, 1)
	contains(t, shop.run(t, "persist", "[0]").Error, "duplicate key")
	shop.storeOrders(t, "persist")
}

func TestDoctrineDuplicateKeyThatTheHandlerCatchesCostsOneAttempt(t *testing.T) {
	shop, _ := startPHPShop(t, 2)
	contains(t, string(shop.run(t, "persist.quietly", "[0]").State), "complete")
	attempts := shop.storeOrders(t, "persist")
	if attempts != 21 {
		t.Errorf("20 jobs took %d attempts, want 21", attempts)
	}
}

func TestPHPWorkerWithALostConnectionIsReplaced(t *testing.T) {
	shop, server := startPHPShop(t, 2)
	server.Crash()
	testenv.Must(t, server.Restart())
	attempts := shop.storeOrders(t, "insert")
	if attempts != 21 {
		t.Errorf("20 jobs took %d attempts, want 21", attempts)
	}
}

func TestPHPWorker(t *testing.T) {
	dir := installPHP(t)
	a := startPHPApplication(t, dir, "unregistered: retry, retry: {max_attempts: 1, base_delay: 1h, max_delay: 1h, jitter: 0}", "0", "")

	t.Run("GeneratorGivesEveryItem", func(t *testing.T) {
		contains(t, string(a.run(t, "yield", "[]").Result), "[1,2,3,4,5]")
	})
	t.Run("NewTypeIsDeferred", func(t *testing.T) {
		contains(t, string(a.run(t, "new.type", "[]").State), "delayed")
	})
	t.Run("RetiredWorkerGetsNoFurtherJob", func(t *testing.T) {
		first := string(a.run(t, "pid", "[]").Result)
		retiring := string(a.run(t, "pid", `["out of handles"]`).Result)
		next := string(a.run(t, "pid", "[]").Result)
		if first != retiring || next == first {
			t.Errorf("the jobs ran in the processes %s, %s and %s", first, retiring, next)
		}
		contains(t, a.host.Stderr.String(), `"reason":"out of handles"`)
	})
	t.Run("SentryGetsOneEventForAnUnexpectedError", func(t *testing.T) {
		a.run(t, "throw", `["GoConsumer\\Fail"]`)
		a.run(t, "throw", `["RangeException"]`) // mapped
		job := a.run(t, "throw", `["TypeError"]`)
		events, err := os.ReadFile(filepath.Join(dir, "sentry-events"))
		testenv.Must(t, err)
		want := `["TypeError",{"job.type":"throw","job":{"id":"` + job.ID + `","type":"throw","attempt":1}}]` + "\n"
		if string(events) != want {
			t.Errorf("events:\n%swant:\n%s", events, want)
		}
	})
}

func TestPHPBulkHandler(t *testing.T) {
	a := startPHPApplication(t, installPHP(t), "concurrency: 1", "0", "bulk: {size: 4, wait: 30s}")
	// call returns the state, result and error of each job of one bulk call.
	call := func(t *testing.T, name string, payloads ...string) (outcomes []string) {
		var jobs []string
		for i, payload := range payloads {
			jobs = append(jobs, fmt.Sprintf(`{"type":"bulk","id":"%s%d","payload":[%s]}`, name, i, payload))
		}
		a.rest(t, "POST", "/jobs/batch", `{"jobs":[`+strings.Join(jobs, ",")+`]}`, &struct{}{})
		for i := range payloads {
			var job tracking.Job
			e2e.Eventually(t, patience, "the job has ended", func() bool {
				a.rest(t, "GET", fmt.Sprintf("/jobs/%s%d/wait", name, i), "", &job)
				return job.State.Finished()
			})
			cause, _, _ := strings.Cut(job.Error, ":")
			outcomes = append(outcomes, fmt.Sprintf("%s %s%s", job.State, string(job.Result), cause))
		}
		return outcomes
	}
	for name, c := range map[string]struct{ payloads, want []string }{
		"own": {
			[]string{`1`, `"fail"`, `"resource"`, `2`},
			[]string{`complete "own0 of 4"`, "dead bad row", "complete result dropped", `complete "own3 of 4"`},
		},
		"split": {
			[]string{`1`, `2`, `"split"`, `3`},
			[]string{`complete "split0 of 2"`, `complete "split1 of 2"`, "dead bad batch", `complete "split3 of 1"`},
		},
		"undecodable": {
			[]string{`1`, `2`, `"\ud83d"`, `3`},
			[]string{`complete "undecodable0 of 2"`, `complete "undecodable1 of 2"`, "dead decode job", `complete "undecodable3 of 1"`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := call(t, name, c.payloads...)
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q\nwant %q", got, c.want)
			}
		})
	}
	var log []struct{ Text string }
	a.rest(t, "GET", "/jobs/own3/logs", "", &log)
	if len(log) != 1 || log[0].Text != "row own3" {
		t.Errorf("the log of own3 is %+v", log)
	}
}

func TestPHPClientSchedulesReschedulesAndReportsAResultThatWasNotStored(t *testing.T) {
	dir := installPHP(t)
	a := startApp(t, php, dir, "php worker.php")
	contains(t, execute(t, dir, "", "php", "schedules.php", a.url, token), `create: "Europe\/Berlin"
create again: 409
pause: true
save: [2]
get: true
resume: false
list: ["report"]
list others: []
run: [2]
deleted: 404
later: "2099-01-02"
no time: 400
now: ["moved"]
generator: [1,2,3,4,5]
large: job big is complete, but its result was not stored`, "max_value_size")
}
