package frameworks

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// eachHostedLaravel installs the application for consumer:run on each broker.
func eachHostedLaravel(t *testing.T, test func(t *testing.T, shop *project)) {
	eachLaravelBroker(t, func(t *testing.T, servers laravelServers, _, ours string) {
		shop := newProject(t, servers, "Shop")
		shop.install(ours)
		test(t, shop)
	})
}

// startHost waits until a process of consumer:run is ready. The host stops gracefully with the test.
func (p *project) startHost(options string) *e2e.Program {
	p.t.Helper()
	host := p.start("consumer:run " + options)
	p.t.Cleanup(func() {
		host.Signal(syscall.SIGTERM)
		host.Wait(Patience)
	})
	awaitLog(p.t, host, "process.ready", 1)
	return host
}

// awaitWorkers waits until a number of workers have booted, by having each hold a job at the same time.
func (p *project) awaitWorkers(subject string, count int) {
	p.t.Helper()
	for range count {
		p.dispatch(subject, "await", "")
	}
	p.await(subject, count)
	p.note(subject+" gate", "open")
	e2e.Eventually(p.t, Patience, "the jobs have ended", func() bool {
		return !strings.Contains(p.run("php artisan consumer jobs ls --state=running"), "Scripted")
	})
}

// awaitJob returns the id of the only job in a state.
func (p *project) awaitJob(state string) string {
	p.t.Helper()
	var ids []string
	e2e.Eventually(p.t, Patience, "one job is "+state, func() bool {
		ids = nil
		for line := range strings.Lines(p.run("php artisan consumer jobs ls --state=" + state)) {
			id, _, _ := strings.Cut(line, " ")
			if strings.Count(id, "-") == 4 {
				ids = append(ids, id)
			}
		}
		return len(ids) == 1
	})
	return ids[0]
}

func (p *project) deadLetters() int {
	p.t.Helper()
	var stats []e2e.Stats
	testenv.Must(p.t, json.Unmarshal([]byte(p.run("php artisan consumer stats --process=default -o json")), &stats))
	return *stats[0].Dead
}

func TestLaravelOperatorNeedsNoConfigFile(t *testing.T) {
	eachHostedLaravel(t, func(t *testing.T, shop *project) {
		host := shop.startHost("--queue=high,default --workers=2")
		shop.startHost("--queue=video:hd --tries=3")

		t.Run("CommandsKnowEveryQueueAndFindNoProblem", func(t *testing.T) {
			shop := shop.on(t)
			stats := shop.run("php artisan consumer stats")
			for _, queue := range []string{"high", "default", "video:hd"} {
				if !strings.Contains(stats, queue) {
					t.Errorf("stats lacks %s:\n%s", queue, stats)
				}
			}
			shop.run("php artisan consumer status")
			shop.run("php artisan consumer config check")
			hosts := shop.run("php artisan consumer hosts")
			if strings.Contains(hosts, "differs") {
				t.Errorf("two hosts of one application count as a problem:\n%s", hosts)
			}
			doctor, _ := shop.try("php artisan consumer doctor --process=default")
			if !strings.Contains(doctor, "tracking") {
				t.Errorf("doctor has not checked the stores:\n%s", doctor)
			}
		})
		t.Run("HostHasNeitherSecretsNorVariablesOfDotEnv", func(t *testing.T) {
			for _, file := range []string{"cmdline", "environ"} {
				text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", host.Cmd.Process.Pid, file))
				testenv.Must(t, err)
				for _, unwanted := range []string{"s3cret", "postgres://", "APP_NAME", "REDIS_"} {
					if strings.Contains(string(text), unwanted) {
						t.Errorf("%s has %s: %q", file, unwanted, text)
					}
				}
			}
		})
		t.Run("CancelledWaitingJobReleasesItsUniqueLock", func(t *testing.T) {
			shop := shop.on(t)
			const cancelled = `failed: App\Jobs\Exclusive was cancelled.`
			shop.post("/exclusive/unique/throw?properties=" + url.QueryEscape(`{"tries":2,"backoff":[3600]}`))
			id := shop.awaitJob("failed")
			shop.run("php artisan consumer jobs cancel " + id)
			shop.run("php artisan consumer jobs cancel " + id)
			shop.expect("unique", "1 throw", cancelled)
			shop.post("/exclusive/unique/succeed")
			shop.expect("unique", "1 throw", cancelled, "1 succeed")
		})
		t.Run("RemovedWaitingJobEndsItsBatch", func(t *testing.T) {
			shop := shop.on(t)
			shop.post("/retrying-batch/member")
			shop.run("php artisan consumer jobs rm " + shop.awaitJob("failed"))
			shop.expect("member", "1 throw", "finally", `failed: App\Jobs\Scripted was cancelled.`)
		})
		t.Run("CancelledRunningJobEndsAtOnce", func(t *testing.T) {
			shop := shop.on(t)
			shop.post("/exclusive/running/query")
			shop.await("running", 1)
			shop.run("php artisan consumer jobs cancel " + shop.notes("running id")[0])
			shop.expect("running", "1 query", `failed: App\Jobs\Exclusive was cancelled.`)
		})
		t.Run("RetryForgetAndFlushDeleteDeadLetters", func(t *testing.T) {
			shop := shop.on(t)
			for _, subject := range []string{"retried", "forgotten", "flushed"} {
				shop.dispatch(subject, "gated", "")
			}
			e2e.Eventually(t, Patience, "the jobs are dead", func() bool { return shop.deadLetters() == 3 })
			uuid := func(subject string) string {
				return shop.db.Column("SELECT uuid FROM failed_jobs WHERE payload LIKE '%" + subject + "%'")[0]
			}
			shop.note("gate", "open")
			for _, step := range []struct {
				command string
				left    int
			}{
				{"queue:prune-failed --hours=1", 3},
				{"queue:retry " + uuid("retried"), 2},
				{"queue:forget " + uuid("forgotten"), 1},
				{"queue:flush", 0},
			} {
				output := shop.run("php artisan " + step.command)
				left := shop.deadLetters()
				if left != step.left {
					t.Errorf("%s leaves %d dead letters, want %d: %s", step.command, left, step.left, output)
				}
			}
			shop.expect("retried", "1 gated", "failed: out of stock", "1 gated")
		})
		t.Run("RetriedJobThatFailsAgainKeepsItsNewDeadLetter", func(t *testing.T) {
			shop := shop.on(t)
			shop.dispatch("again", "throw", "")
			shop.run("php artisan queue:retry " + shop.awaitJob("dead"))
			shop.await("again", 4)
			shop.awaitJob("dead")
			e2e.Eventually(t, Patience, "one dead letter is left", func() bool { return shop.deadLetters() == 1 })
		})
		t.Run("SizeMonitorAndClear", func(t *testing.T) {
			shop := shop.on(t)
			shop.post("/reports/idle/2?queue=idle")
			shop.post("/reports/idle/1?queue=idle&delay=3600")
			sizes := shop.post("/sizes?queue=idle")
			if sizes != "[3,2,1]" {
				t.Errorf("size, pending and delayed are %s", sizes)
			}
			for _, step := range [][2]string{
				{"queue:monitor idle", "3"},
				{"queue:clear --queue=idle --force", "Cleared 3 jobs"},
				{"queue:clear --queue=idle --force", "Cleared 0 jobs"},
			} {
				output := shop.run("php artisan " + step[0])
				if !strings.Contains(output, step[1]) {
					t.Errorf("%s: got %q, want %s", step[0], output, step[1])
				}
			}
		})
	})
}

func TestLaravelControlsItsHost(t *testing.T) {
	eachHostedLaravel(t, func(t *testing.T, shop *project) {
		t.Run("MaintenanceModeStopsFetching", func(t *testing.T) {
			shop := shop.on(t)
			host := shop.startHost("--workers=2")
			shop.run("php artisan down")
			awaitLog(t, host, "worker.pause_changed", 1)
			shop.post("/reports/held/20")
			shop.awaitOutput("php artisan consumer status", "is paused")
			sizes := shop.post("/sizes")
			if sizes != "[20,20,0]" {
				t.Errorf("size, pending and delayed are %s", sizes)
			}
			shop.run("php artisan up")
			shop.await("held", 20)
		})
		t.Run("JobFinishesIfItsWorkerGetsTheSignalToo", func(t *testing.T) {
			shop := shop.on(t)
			host := shop.startHost("")
			shop.dispatch("worker", "pid", "")
			pid := shop.await("worker pid", 1)[0]
			shop.dispatch("signalled", "brief", "")
			shop.await("signalled", 1)
			shop.run("kill -TERM " + pid)
			host.Stop(Patience)
			shop.expect("signalled", "1 brief", "finished")
		})
		t.Run("CommandEndsWhenQueueWorkWould", func(t *testing.T) {
			shop := shop.on(t)
			shop.post("/reports/limited/6")
			for _, step := range []struct {
				option string
				done   int
			}{{"--once", 1}, {"--max-jobs=2", 3}, {"--stop-when-empty --workers=2", 6}, {"--max-time=1", 6}} {
				code := shop.start("consumer:run " + step.option).Wait(Patience)
				done := len(shop.notes("limited"))
				if code != 0 || done != step.done {
					t.Errorf("%s: exit code %d after %d jobs, want %d jobs", step.option, code, done, step.done)
				}
			}
		})
		t.Run("FileOnlyAdds", func(t *testing.T) {
			shop := shop.on(t)
			defer os.Remove(filepath.Join(shop.dir(), "consumer.yaml"))
			shop.write("consumer.yaml", "processes:\n  default: {isolation: os}\nhandlers:\n  '*': {worker: {count: 9}}\n")
			output, err := shop.try("php artisan consumer:run")
			if err == nil || !strings.Contains(output, "consumer.yaml:4: handlers.*.worker.count is set by the application") {
				t.Errorf("%v: %s", err, output)
			}
			shop.write("consumer.yaml", "processes:\n  default: {isolation: os}\n")
			shop.startHost("")
			shop.post("/reports/child/1")
			shop.expect("child", shop.report("Shop"))
		})
		t.Run("MistakesAreNamed", func(t *testing.T) {
			for line, want := range map[string]string{
				"php artisan consumer:run --workers=0":         "--workers must be a whole number of 1 or more",
				"php artisan consumer:run redis":               "Set QUEUE_CONNECTION to consumer-redis or consumer-postgres",
				"php artisan consumer stats --connection=none": "none does not exist",
			} {
				output, err := shop.on(t).try(line)
				if err == nil || !strings.Contains(output, want) {
					t.Errorf("%s: %v: %s", line, err, output)
				}
			}
		})
		t.Run("IdleHostFollowsDeploysThatDeleteTheOldRelease", func(t *testing.T) {
			shop := shop.on(t)
			shop.throughShell = true
			host := shop.startHost("--workers=2")
			for deploy := 1; deploy <= 2; deploy++ {
				// A host is ready with its first worker. The other must not boot from the release that is deleted.
				shop.awaitWorkers(fmt.Sprint("workers", deploy), 2)
				began := time.Now()
				old := shop.switchRelease()
				shop.run("php artisan queue:restart")
				testenv.Must(shop.t, os.RemoveAll(old))
				deleted := time.Now()
				awaitLog(t, host, "config.reloaded", deploy)
				subject := fmt.Sprint("deploy", deploy)
				shop.post("/reports/" + subject + "/10")
				shop.expect(subject, slices.Repeat([]string{shop.report("Shop")}, 10)...)

				// A worker that retires during the deletion has a successor that boots from half a release.
				hasRaced := false
				for _, entry := range host.Entries("worker.retired", "worker.boot_failed", "config.refused") {
					switch {
					case entry.Time.Before(began):
					case entry.Msg == "worker.retired":
						hasRaced = hasRaced || entry.Time.Before(deleted)
					case entry.Msg == "config.refused", !hasRaced:
						t.Errorf("unexpected %+v", entry)
					}
				}
			}
		})
	})
}

func TestLaravelJobsOfAConfigFileAreMovedOnRequest(t *testing.T) {
	requireLaravel(t)
	shop := newProject(t, startLaravelServers(t), "Shop")
	shop.install("consumer")
	shop.post("/reports/old/3")
	shop.post("/reports/old/2?delay=1")

	shop.replace(".env", "QUEUE_CONNECTION=consumer", "QUEUE_CONNECTION=consumer-redis")
	shop.startHost("")
	shop.post("/reports/new/1")
	shop.await("new", 1)
	early := shop.notes("old")
	if len(early) > 0 {
		t.Fatalf("the host has read the keys without a prefix: %q", early)
	}

	// This is the step of docs/reference/laravel.md.
	shop.write("old.yaml", `processes: {old: {queue: default, redis: {prefix: dq}, dead_letter: {prefix: "job:dead:"}}}`)
	shop.run("php artisan consumer move --config=old.yaml --from=old --to=default --dead")
	shop.expect("old", slices.Repeat([]string{shop.report("Shop")}, 5)...)
}

func TestLaravel13Features(t *testing.T) {
	eachNewestLaravel(t, func(t *testing.T, shop *project) {
		host := shop.startHost("")
		shop.expect("starting", "default")

		shop.post("/forwarded/forwarded")
		shop.expect("forwarded", "1 queue", "default")

		shop.post("/postponed-batch")
		shop.post("/reports/waiting/1?queue=idle")
		shop.post("/interruptible")
		shop.await("interruptible", 1)
		for list, want := range map[string]string{
			"delayedJobs/idle": `["idle App\\Jobs\\Postponed 0"]`,
			"pendingJobs/idle": `["idle App\\Jobs\\Report 0"]`,
			"allPendingJobs":   `["idle App\\Jobs\\Report 0"]`,
			"reservedJobs":     `["default App\\Jobs\\Interrupted 1"]`,
		} {
			got := shop.post("/inspect/" + list)
			if got != want {
				t.Errorf("%s: got %s, want %s", list, got, want)
			}
		}

		host.Stop(Patience)
		shop.expect("interruptible", "running", "signal 15")
	})
}

func TestLaravelConnectionsBecomeURLs(t *testing.T) {
	requireLaravel(t)
	const code = `require "Illuminate/autoload.php"; require "../../sdk/php/autoload.php";
		$config = json_decode($argv[1], true);
		try {
			if (isset($config["driver"])) {
				echo GoConsumer\Laravel\PostgresAddress::url($config, null);
			} else {
				$address = new GoConsumer\Laravel\RedisAddress($config, "default");
				echo implode(" ", Illuminate\Support\Arr::flatten([$address->endpoint(), $address->keyPrefix()]));
			}
		} catch (GoConsumer\Laravel\SetupError $error) {
			echo $error->getMessage();
		}`
	for config, want := range map[string]string{
		`{"options":{"prefix":"a_"},"default":{"host":"h","port":"1","database":"2","password":"p@"}}`:       "redis://:p%40@h:1/2 a_",
		`{"options":{"prefix":"a_"},"default":{"url":"rediss://u:123@h:1/3","host":"x","prefix":"b_"}}`:      "rediss://u:123@h:1/3 b_",
		`{"default":{"host":"tls://h","context":{"stream":{"cafile":"/ca.pem"}}}}`:                           "rediss://h:6379/0 /ca.pem ",
		`{"client":"predis","default":{"scheme":"tls","host":"::1","ssl":{"verify_peer":false}}}`:            "rediss://[::1]:6379/0?skip_verify=true ",
		`{"default":{"host":"/run/redis.sock","port":0,"database":1}}`:                                       "unix:///run/redis.sock?db=1 ",
		`{"options":{"password":"p"},"clusters":{"default":[{"host":"a","port":1},{"host":"b","port":2}]}}`:  "redis+cluster://:p@a:1,b:2 ",
		`{"client":"predis","default":{"0":"tcp://a:1","options":{"replication":"sentinel","service":"m"}}}`: "redis+sentinel://a:1/0?master=m ",
		`{"client":"predis","clusters":{"default":[{"host":"a"}]}}`:                                          "The Redis connection default is sharded",
		`{"driver":"pgsql","host":["a","b"],"port":1,"database":"d","username":"u","password":"p/"}`:         "postgres://u:p%2F@a:1,b:1/d",
		`{"driver":"pgsql","host":"/run/pg","database":"d","search_path":"\"$user\", s","sslmode":"prefer"}`: "postgres:///d?sslmode=prefer&schema=s&host=%2Frun%2Fpg",
		`{"driver":"pgsql","host":"h","database":"d","prefix":"shop_"}`:                                      "The database connection has a table prefix",
	} {
		output, err := exec.CommandContext(t.Context(), "php", "-r", code, config).CombinedOutput()
		isError := strings.HasPrefix(want, "The ") && strings.HasPrefix(string(output), want)
		if err != nil || (string(output) != want && !isError) {
			t.Errorf("%s: %v: got %q, want %q", config, err, output, want)
		}
	}
}
