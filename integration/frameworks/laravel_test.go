package frameworks

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// laravel is a site whose jobs write notes on what they do.
type laravel struct{ *Site }

// requireLaravel also makes the test parallel.
func requireLaravel(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	err := exec.CommandContext(t.Context(), "php", "-r", `require "Illuminate/autoload.php";`).Run()
	if err != nil {
		testserver.Missing(t, "php-frameworks", "Laravel is not installed: run scripts/brokers.sh php-frameworks")
	}
}

// eachLaravelDriver installs the application once per queue connection, for a host with a config file.
func eachLaravelDriver(t *testing.T, test func(t *testing.T, site laravel, connection string)) {
	requireLaravel(t)
	for _, connection := range []string{"consumer", "consumer-outbox", "consumer-postgres"} {
		t.Run(connection, func(t *testing.T) {
			t.Parallel()
			site := NewSite(t, App{
				Testdata: "testdata/laravel",
				Install:  func(s *Site) { installLaravel(s, connection) },
				Web:      []string{"php", "-q", "-S", "127.0.0.1:$PORT", "public/index.php"},
				Worker:   `{command: [php, artisan, "consumer:work"], count: 2}`,
				Handler:  "app/Jobs/CloseOrder.php",

				OnPostgres: connection == "consumer-postgres",
			})
			test(t, laravel{site}, connection)
		})
	}
}

func installLaravel(s *Site, connection string) {
	for _, dir := range []string{"bootstrap/cache", "storage/framework"} {
		testenv.Must(s.t, os.MkdirAll(filepath.Join(s.Dir, dir), 0o700))
	}
	schema, err := os.ReadFile(filepath.Join(s.Dir, "schema.sql"))
	testenv.Must(s.t, err)
	s.DB.Exec(string(schema))
	s.Env = append(s.Env, "QUEUE_CONNECTION="+connection, "JOBS_SCHEMA=Jobs")
	if !s.app.OnPostgres {
		s.Env = append(s.Env, "CACHE_DRIVER=redis")
	}
	s.Run("composer", "config", "repositories.consumer", fmt.Sprintf(`{"type":"path","url":%q,"options":{"symlink":false}}`, s.Library("php")))
	s.Run("composer", "require", "--no-interaction", "--no-audit", "goconsumer/consumer:@RC")
	s.t.Log(s.Run("php", "artisan", "--version"))
}

func TestLaravelAcceptance(t *testing.T) {
	eachLaravelDriver(t, func(_ *testing.T, site laravel, _ string) { site.Accept() })
}

// start runs a host with the processes app and default. Its retry policy allows three attempts, an hour apart, so
// that any other number or delay is Laravel's. The process spare has the attempts that the manual advises.
func (l laravel) start() *e2e.Program {
	l.Lab.Edit("processes:\n", "processes:\n  default: {transport: broker, queue: default, unregistered: dead, retry: {max_attempts: 3, base_delay: 1h}}\n")
	l.Lab.Edit("processes:\n", "processes:\n  spare: {transport: broker, queue: spare, handler_timeout: 5s, retry: {max_attempts: 100}}\n")
	l.StartWeb()
	return l.StartHost()
}

// on returns the site for a subtest.
func (l laravel) on(t *testing.T) laravel {
	site := *l.Site
	site.t = t
	return laravel{&site}
}

func (l laravel) dispatch(subject, script, properties string) {
	l.Post(fmt.Sprintf("/scripted/%s/%s?properties=%s", subject, script, url.QueryEscape("{"+properties+"}")))
}

func (l laravel) notes(subject string) []string {
	return l.DB.Column("SELECT note FROM notes WHERE subject = '" + subject + "' ORDER BY id")
}

// expect waits for the notes, and checks that they are all once the queue is empty.
func (l laravel) expect(subject string, want ...string) {
	l.t.Helper()
	e2e.Eventually(l.t, Patience, fmt.Sprintf("%s has the notes %q", subject, want), func() bool {
		return len(l.notes(subject)) >= len(want)
	})
	l.awaitIdle()
	got := l.notes(subject)
	if !slices.Equal(got, want) {
		l.t.Errorf("%s: got %q\nwant %q", subject, got, want)
	}
}

func (l laravel) awaitIdle() {
	e2e.Eventually(l.t, Patience, "no job is left", func() bool {
		relayed := l.app.OnPostgres || l.DB.IsEmpty("consumer_outbox")
		return relayed && l.Lab.Contents("default").Waiting() == 0
	})
}

func (l laravel) awaitDead(queue string, match func(e2e.DeadLetter) bool) (found e2e.DeadLetter) {
	l.t.Helper()
	e2e.Eventually(l.t, Patience, "the job is a dead letter", func() bool {
		return slices.ContainsFunc(l.Lab.Broker.DeadLetters(l.t, queue), func(d e2e.DeadLetter) bool {
			found = d
			return match(d)
		})
	})
	return found
}

// expectGap checks the least time between the nth note and the next one, counting from 0.
func (l laravel) expectGap(subject string, n int, least time.Duration) {
	l.t.Helper()
	gaps := l.DB.Column("SELECT coalesce(extract(epoch FROM lead(at) OVER (ORDER BY id) - at), 0) FROM notes WHERE subject = '" + subject + "' ORDER BY id")
	seconds, err := strconv.ParseFloat(gaps[n], 64)
	testenv.Must(l.t, err)
	if seconds < least.Seconds() {
		l.t.Errorf("%s: %.3f s after note %d, want at least %s", subject, seconds, n, least)
	}
}

// Middleware such as RateLimited releases a job in the same way.
func TestLaravelReleaseLogsNoWarning(t *testing.T) {
	eachLaravelDriver(t, func(t *testing.T, site laravel, _ string) {
		host := site.start()
		site.dispatch("limited", "release,release,succeed", `"tries":3`)
		site.expect("limited", "1 release", "2 release", "3 succeed")
		e2e.Eventually(t, Patience, "both releases are logged", func() bool { return len(host.Logged("job.released")) == 2 })
		if log := host.Stderr.String(); strings.Contains(log, `"level":"WARN"`) {
			t.Errorf("the host has warned:\n%s", log)
		}
	})
}

func TestLaravelJobsRunUnchanged(t *testing.T) {
	const outOfStock, overLimit = "failed: out of stock", "failed: over the limit"
	eachLaravelDriver(t, func(t *testing.T, site laravel, connection string) {
		site.start()
		for _, c := range []struct {
			name, script, properties string
			want                     []string
		}{
			{"OneTryByDefault", "throw", ``, []string{"1 throw", outOfStock}},
			{"TriesEndInFailed", "throw", `"tries":2`, []string{"1 throw", "2 throw", outOfStock}},
			{"MoreTriesThanTheProcessAllows", "throw", `"tries":7`, []string{"1 throw", "2 throw", "3 throw", "4 throw", "5 throw", "6 throw", "7 throw", outOfStock}},
			{"ReleaseUsesATry", "release", `"tries":2`, []string{"1 release", "2 release", overLimit}},
			{"FailEndsTheJobAtOnce", "fail", `"tries":5`, []string{"1 fail", "failed: no such order"}},
			{"MaxExceptions", "throw,release,throw", `"tries":9,"maxExceptions":2`, []string{"1 throw", "2 release", "3 throw", outOfStock}},
			{"RetryUntilReplacesTries", "throw,release,succeed", `"retryUntil":4000000000`, []string{"1 throw", "2 release", "3 succeed"}},
			{"RetryUntilHasPassed", "succeed", `"retryUntil":1000000000`, []string{overLimit}},
			{"TimeoutIsRetriedAndThenFails", "hang", `"timeout":3,"tries":2`, []string{"1 hang", "2 hang", overLimit}},
			{"FailOnTimeout", "hang", `"timeout":3,"tries":2,"failOnTimeout":true`, []string{"1 hang", overLimit}},
			{"OpenTransactionIsRolledBack", "leak,leak,leak,succeed", `"tries":4`, []string{"1 leak", "2 leak", "3 leak", "4 succeed"}},
			{"FailedIsCalledAfterTheHostsTimeout", "hang", `"queue":"spare"`, []string{"1 hang", overLimit}},
			{"OnQueue", "queue", `"queue":"app"`, []string{"1 queue", "app"}},
		} {
			t.Run(c.name, func(t *testing.T) {
				site.on(t).dispatch(c.name, c.script, c.properties)
				site.on(t).expect(c.name, c.want...)
			})
		}
		for _, c := range []struct {
			name, path string
			want       []string
		}{
			{"AfterCommit", "/transaction/%s/commit?afterCommit", []string{"end of the transaction", "1 succeed"}},
			{"AfterCommitWithARollback", "/transaction/%s/rollBack?afterCommit", nil},
			{"Chain", "/chain/%s/second", []string{"1 first", "1 second", "1 third"}},
			{"BrokenChain", "/chain/%s/throw", []string{"1 first", "1 throw", "caught", outOfStock}},
			{"Batch", "/batch/%s", []string{"1 succeed", "1 succeed", "then"}},
			{"UniqueJob", "/unique/%s", []string{"1 succeed"}},
			{"UniqueJobAfterTheFirstHasRun", "/unique/%s", []string{"1 succeed"}},
			{"QueuedMail", "/mail/%s", []string{"sent by cli"}},
			{"QueuedListener", "/listener/%s", []string{"heard by cli"}},
			{"QueuedClosure", "/closure/%s", []string{"called by cli"}},
		} {
			t.Run(c.name, func(t *testing.T) {
				site.on(t).Post(fmt.Sprintf(c.path, c.name))
				site.on(t).expect(c.name, c.want...)
			})
		}
		t.Run("DelayBackoffAndRelease", func(t *testing.T) {
			site := site.on(t)
			site.DB.Exec("INSERT INTO notes (subject, note) VALUES ('delays', 'dispatched')")
			site.dispatch("delays", "throw,throw,wait,succeed", `"delay":1,"tries":4,"backoff":[1,2]`)
			site.expect("delays", "dispatched", "1 throw", "2 throw", "3 wait", "4 succeed")
			for n, seconds := range []time.Duration{1, 1, 2, 2} {
				site.expectGap("delays", n, seconds*time.Second)
			}
		})
		t.Run("SpareAttemptsKeepTheJobsID", func(t *testing.T) {
			site := site.on(t)
			site.dispatch("oneID", "throw", `"tries":6,"queue":"spare"`)
			site.expect("oneID", "1 throw", "2 throw", "3 throw", "4 throw", "5 throw", "6 throw", outOfStock)
			dead := site.awaitDead("spare", func(d e2e.DeadLetter) bool { return strings.Contains(d.Body, "oneID") })
			if !strings.Contains(dead.Body, `"uuid":"`+dead.ID+`"`) {
				t.Errorf("the id is not the job's uuid: %+v", dead)
			}
		})
		t.Run("OnlyRedisIgnoresTheTransaction", func(t *testing.T) {
			site := site.on(t)
			site.Post("/transaction/joined/rollBack")
			site.expect("joined", map[string][]string{"consumer": {"1 succeed"}}[connection]...)
		})
	})
}

// cancel cancels an Exclusive job once it runs, and returns its id.
func (l laravel) cancel(subject string) string {
	l.t.Helper()
	e2e.Eventually(l.t, Patience, "the job runs", func() bool { return len(l.notes(subject)) == 1 })
	id := l.notes(subject + " id")[0]
	code, _, stderr := l.Lab.Run(e2e.Stock, "jobs", "cancel", id)
	if code != 0 {
		l.t.Fatal(stderr)
	}
	return id
}

func TestLaravelCleansUpAfterAStoppedJob(t *testing.T) {
	const cancelled = `failed: App\Jobs\Exclusive was cancelled.`
	eachLaravelDriver(t, func(t *testing.T, site laravel, _ string) {
		host := site.start()
		for _, script := range []string{"hang", "query"} { // PHP runs no signal handler during a query
			t.Run("CancelledJobReleasesItsLocks/"+script, func(t *testing.T) {
				site := site.on(t)
				site.Post("/exclusive/" + script + "/" + script)
				id := site.cancel(script)
				site.expect(script, "1 "+script, cancelled)
				site.Post("/exclusive/" + script + "/succeed")
				site.expect(script, "1 "+script, cancelled, "1 succeed")
				e2e.Eventually(t, Patience, "failed_jobs has the job", func() bool {
					return slices.Contains(site.DB.Column("SELECT uuid FROM failed_jobs"), id)
				})
			})
		}
		t.Run("CancelledJobEndsItsBatch", func(t *testing.T) {
			site := site.on(t)
			batch := site.Post("/hanging-batch/member")
			site.cancel("member")
			site.expect("member", "1 hang", "finally", cancelled)
			failed := site.DB.Column("SELECT failed_jobs FROM job_batches WHERE finished_at IS NOT NULL AND id = '" + batch + "'")
			if !slices.Equal(failed, []string{"1"}) {
				t.Errorf("failed jobs of the finished batch: %q", failed)
			}
		})
		t.Run("JobRunsAgainAfterTheHostsTimeout", func(t *testing.T) {
			site := site.on(t)
			site.Post("/exclusive/slow/hang,succeed?properties=" + url.QueryEscape(`{"queue":"spare","tries":0,"backoff":[1]}`))
			e2e.Eventually(t, Patience, "the job gets its lock again", func() bool { return len(site.notes("slow")) >= 2 })
			notes := site.notes("slow")
			if !strings.HasSuffix(notes[1], " succeed") {
				t.Errorf("got %q", notes)
			}
		})
		unexpected := host.Entries("worker.exited", "worker.boot_failed")
		if len(unexpected) > 0 {
			t.Errorf("unexpected %+v", unexpected)
		}
	})
}

func TestLaravelCommandsKeepWorking(t *testing.T) {
	eachLaravelDriver(t, func(t *testing.T, site laravel, connection string) {
		host := site.start()
		parent := site // a host that it starts outlives the subtest
		t.Run("FailedJobIsDebuggedReplayedAndRetried", func(t *testing.T) {
			site := site.on(t)
			once := []string{"1 throw", "failed: out of stock"}
			site.dispatch("failing", "throw", `"timeout":600`)
			site.expect("failing", once...)
			dead := site.Lab.Broker.DeadLetters(t, "default")[0]
			for _, want := range []string{"RuntimeException: out of stock", `"jobType":"App\\Jobs\\Scripted"`, `"timeoutMs":610000`} {
				if !strings.Contains(dead.Err+dead.Body, want) {
					t.Errorf("the dead letter lacks %s: %+v", want, dead)
				}
			}

			site.Lab.Start(e2e.Stock, site.Env, "debug", "--process=default", "--dead-letter="+dead.ID).Wait(Patience)
			debugged := append(slices.Clone(once), "1 throw")
			site.expect("failing", debugged...)
			site.Lab.Run(e2e.Stock, "dlq", "replay", "--process=default", "--id="+dead.ID)
			site.expect("failing", slices.Concat(debugged, once)...)
			// queue:retry publishes first and then deletes by uuid, which would remove the row of a quick failure.
			host.Stop(Patience)
			site.Run("php", "artisan", "queue:retry", dead.ID)
			parent.StartHost()
			site.expect("failing", slices.Concat(debugged, once, once)...)
			// The first run, the replay and the retry have each written a row and removed the previous one.
			rows := site.DB.Column("SELECT concat_ws(' ', id, uuid, connection, queue) FROM failed_jobs")
			if !slices.Equal(rows, []string{"3 " + dead.ID + " " + connection + " default"}) {
				t.Errorf("failed_jobs has %q", rows)
			}
		})
		t.Run("QueueRestartReplacesWorkersAndUsesNoTry", func(t *testing.T) {
			site := site.on(t)
			run := func(subject string) (pids []string) {
				for range 4 {
					site.dispatch(subject, "pid", ``)
				}
				site.expect(subject, slices.Repeat([]string{"1 pid"}, 4)...)
				return site.notes(subject + " pid")
			}
			before := run("before")
			site.Run("php", "artisan", "queue:restart")
			after := run("after")
			if slices.ContainsFunc(after, func(pid string) bool { return slices.Contains(before, pid) }) {
				t.Errorf("the workers were %s and are %s", before, after)
			}
		})
		t.Run("MaintenanceModeHoldsJobsAndUsesNoTry", func(t *testing.T) {
			site := site.on(t)
			site.Run("php", "artisan", "down")
			site.dispatch("held", "succeed", ``)
			e2e.Eventually(t, Patience, "the job is deferred", func() bool { return len(site.Lab.Contents("default").Delayed) == 1 })
			site.DB.Exec("INSERT INTO notes (subject, note) VALUES ('held', 'up')")
			site.Run("php", "artisan", "up")
			site.expect("held", "up", "1 succeed")
		})
		t.Run("ClassThatIsMissingOrDoesNotLoadIsUnregistered", func(t *testing.T) {
			site := site.on(t)
			testenv.Must(site.t, os.WriteFile(filepath.Join(site.Dir, "app/Jobs/Broken.php"), []byte("<?php oops("), 0o600))
			for class, cause := range map[string]string{"Newer": "has no class", "Broken": "ParseError"} {
				id := site.Post("/class/" + class)
				site.awaitDead("default", func(d e2e.DeadLetter) bool {
					return d.ID == id && d.Reason == "unregistered" && strings.Contains(d.Err, cause)
				})
			}
		})
		t.Run("DebugLeavesABatchAlone", func(t *testing.T) {
			site := site.on(t)
			batch := site.Post("/gated/member")
			dead := site.awaitDead("spare", func(d e2e.DeadLetter) bool { return strings.Contains(d.Body, batch) })
			for _, want := range []int{1, 0} {
				code := site.Lab.Start(e2e.Stock, site.Env, "debug", "--process=spare", "--dead-letter="+dead.ID).Wait(Patience)
				counts := site.DB.Column("SELECT concat_ws(' ', pending_jobs, failed_jobs) FROM job_batches WHERE id = '" + batch + "'")
				if code != want || counts[0] != "1 1" {
					t.Errorf("exit code %d, want %d; pending and failed jobs: %s", code, want, counts)
				}
				site.DB.Exec("INSERT INTO notes (subject, note) VALUES ('gate', 'open')")
			}
		})
		t.Run("TimeoutInATransactionIsRecorded", func(t *testing.T) {
			site := site.on(t)
			site.dispatch("blocked", "block", `"timeout":3`)
			site.expect("blocked", "1 block", "failed: over the limit")
			if len(site.DB.Column("SELECT uuid FROM failed_jobs WHERE payload LIKE '%blocked%'")) != 1 {
				t.Error("failed_jobs has no row")
			}
		})
		if connection == "consumer-outbox" {
			t.Run("JobWaitsUntilTheOutboxTakesItsNextTry", func(t *testing.T) {
				site := site.on(t)
				site.DB.Exec("ALTER TABLE consumer_outbox ADD CONSTRAINT outage CHECK (job NOT LIKE '%laravelAttempts%')")
				site.dispatch("outage", "throw,throw,throw,succeed", `"tries":4`)
				e2e.Eventually(t, Patience, "the third try is repeated", func() bool { return len(site.notes("outage")) >= 4 })
				site.DB.Exec("ALTER TABLE consumer_outbox DROP CONSTRAINT outage")
				e2e.Eventually(t, Patience, "the job succeeds", func() bool { return slices.Contains(site.notes("outage"), "4 succeed") })
			})
		}
		t.Run("CrashUsesATry", func(t *testing.T) {
			site := site.on(t)
			site.dispatch("crash", "exit", `"queue":"app"`)
			site.expect("crash", "1 exit", "failed: over the limit")
			site.awaitDead("app", func(d e2e.DeadLetter) bool { return strings.Contains(d.Err, "ended with: worker exited") })
		})
		t.Run("InvalidOptionIsNamed", func(t *testing.T) {
			output, err := site.command("php", "artisan", "consumer:work", "--tries=many").CombinedOutput()
			if err == nil || !strings.Contains(string(output), "--tries must be a whole number") {
				t.Errorf("%v: %s", err, output)
			}
		})
		if connection == "consumer" {
			t.Run("QueueClear", func(t *testing.T) {
				site := site.on(t)
				site.dispatch("cleared", "succeed", `"queue":"unserved"`)
				site.dispatch("cleared", "succeed", `"queue":"unserved","delay":3600`)
				for _, want := range []string{"Cleared 2 jobs", "Cleared 0 jobs"} {
					output := site.Run("php", "artisan", "queue:clear", "--queue=unserved", "--force")
					if !strings.Contains(output, want) {
						t.Errorf("got %q, want %s", output, want)
					}
				}
			})
			t.Run("SizeAgeAndClearOfAKeyedQueue", func(t *testing.T) {
				site := site.on(t)
				keyed := e2e.NewLab(t, site.Lab.Broker, "transports: {redis: {url: REDIS}}\nprocesses: {keyed: {transport: redis, queue: keyed, fair_by: type}}")
				before := time.Now().Unix()
				e2e.CLI{Lab: keyed, Binary: e2e.Stock}.Command("publish", "--process=keyed", "--type=any", "--count=2")
				answer := site.Post("/oldest/keyed")
				oldest, _ := strconv.ParseInt(strings.Trim(answer, "[]"), 10, 64)
				if oldest < before || oldest > time.Now().Unix() {
					t.Errorf("the oldest job is from %s, want about %d", answer, before)
				}
				sizes := site.Post("/sizes?queue=keyed")
				output := site.Run("php", "artisan", "queue:clear", "--queue=keyed", "--force")
				left := e2e.Keys(t, keyed.Client, "*{keyed}:keys:[^s]*")
				if sizes != "[2,2,0]" || !strings.Contains(output, "Cleared 2 jobs") || len(left) > 0 {
					t.Errorf("the sizes are %s, queue:clear prints %q, and it leaves %q", sizes, output, left)
				}
			})
			t.Run("QueueSize", func(t *testing.T) {
				site := site.on(t)
				site.dispatch("waiting", "succeed", `"delay":3600`)
				site.dispatch("running", "hang", `"timeout":0`)
				e2e.Eventually(t, Patience, "the job runs", func() bool { return len(site.notes("running")) == 1 })
				sizes := site.Post("/sizes")
				if sizes != "[2,0,1]" {
					t.Errorf("size, pending and delayed are %s", sizes)
				}
			})
		}
	})
}
