package frameworks

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// bullFeatures are the routes of features.controller.ts. The queue "reports" is paused from the first to the last.
var bullFeatures = []string{
	"pause", "result", "number", "one-attempt", "attempts", "many-attempts", "custom-backoff", "unrecoverable", "steps", "delay", "job-id",
	"deduplication", "remove-retry", "retry", "retention", "scope", "limiter-window", "limiter-backlog", "queue-while-paused", "resume",
}

const keyedBullQueues = `
processes:
  orders: {fair_by: payload.id}
  video: {fair_by: payload.value}
  tenant: {fair_by: payload.tenant}
  hourly: {fair_by: type}
  mail: {fair_by: payload.topic}
`

// bullSetup says what runs the processors.
type bullSetup string

const (
	onBullMQ        bullSetup = "on BullMQ"
	onPlainQueues   bullSetup = "on plain queues"
	onKeyedQueues   bullSetup = "on keyed queues"
	withWorkerEntry bullSetup = "with a worker entry"
)

func TestBullMQApplicationBehavesTheSameAfterTheStepsOfThePage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for version, variant := range map[string]bullSetup{"nest10": withWorkerEntry, "nest11": onKeyedQueues, newestNest: withWorkerEntry} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			project := newNestProject(t, version)
			project.build()
			runOwnTests(project)
			want := runBullScenario(project, onBullMQ)
			if version == newestNest {
				// The module counts the jobs of a paused queue as BullMQ 5 does.
				const step = "queue-while-paused"
				want[step] = strings.Replace(want[step], `"prioritized":2,"waiting":2`, `"paused":2,"prioritized":2,"waiting":0`, 1)
			}
			project.followPage()
			project.build()
			runOwnTests(project)
			compareWithBullMQ(project, onPlainQueues, want)

			if variant == onKeyedQueues {
				project.write("consumer.yaml", keyedBullQueues)
			} else {
				project.write("src/worker.ts", project.fromPage("```ts\n(import . runWorker.*?)```"))
				project.build()
			}
			compareWithBullMQ(project, variant, want)
		})
	}
}

func TestTheFirstExampleOfNestJSRunsOnTheNewestVersion(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	project := newNestProject(t, newestNest)
	project.followPage()
	project.build()
	app := project.deployAs("shop", "REDIS_PORT="+port(testredis.Start(t).Addr))
	app.startWeb(func() {})
	app.post("/orders/7")
	app.awaitNotes("orders", 1)
	app.consumer(project.fromPage("npx consumer-nestjs (dlq.*?)\n"))
	app.signal(app.web, syscall.SIGTERM)
	app.web.Wait(Patience)
}

// runOwnTests runs the application's e2e tests, and expects Jest to exit by itself.
func runOwnTests(project nestProject) {
	server := testredis.Start(project.t)
	defer server.Stop()
	app := project.deployAs("e2e", "REDIS_PORT="+port(server.Addr))
	const config = `{"roots": ["dist"], "testRegex": "e2e-spec.js$", "transform": {}, "testTimeout": 60000, "cacheDirectory": "cache"}`
	// Without the flag, Jest cannot load the ES modules of Nest 12.
	jest := app.lab.StartShell(app.env, "exec node --experimental-vm-modules ../node_modules/.bin/jest --runInBand --config='"+config+"'")
	code := jest.Wait(2 * Patience)
	if code != 0 {
		project.t.Errorf("the application's own tests fail:\n%s", jest.Stderr.String())
	}
}

func compareWithBullMQ(project nestProject, setup bullSetup, want map[string]string) {
	got := runBullScenario(project, setup)
	for _, step := range slices.Sorted(maps.Keys(want)) {
		if got[step] != want[step] {
			project.t.Errorf("%s differs %s:\n got %s\nwant %s", step, setup, got[step], want[step])
		}
	}
}

// bullScenario has two applications with the same queue names on one Redis.
type bullScenario struct {
	t          *testing.T
	setup      bullSetup
	shop, blog *nestApp
	orders     map[*nestApp]int
	seen       map[string]string
}

// runBullScenario returns what each step has seen.
func runBullScenario(project nestProject, setup bullSetup) map[string]string {
	project.t.Log("running", setup)
	server := testredis.Start(project.t)
	defer server.Stop()
	env := "REDIS_PORT=" + port(server.Addr)
	s := bullScenario{
		t: project.t, setup: setup, shop: project.deployAs("shop", env), blog: project.deployAs("blog", env),
		orders: map[*nestApp]int{}, seen: map[string]string{},
	}
	s.start()
	finishStop := s.stopDuringLongJob(s.blog)
	for _, feature := range bullFeatures {
		s.seen[feature] = s.shop.post("/features/" + feature)
	}
	s.deployDuringLongJob(s.shop)
	finishStop()
	for _, app := range []*nestApp{s.shop, s.blog} {
		s.checkOrders(app)
		s.seen["timers of "+app.name] = strings.Join(timerKinds(app), ", ")
	}
	if setup != onBullMQ {
		s.checkDeadLetters()
		s.checkKeys(server)
	}
	if setup == withWorkerEntry {
		if !strings.Contains(s.shop.host.Stderr.String(), "runWorker runs no method with @Cron") {
			s.t.Error("the worker does not warn of its muted timers")
		}
		s.shop.host.Kill()
	}
	s.shop.signal(s.shop.web, syscall.SIGTERM)
	s.shop.web.Wait(Patience)
	s.blog.web.Kill()
	return s.seen
}

// start publishes before the host of a worker entry runs.
func (s *bullScenario) start() {
	for _, app := range []*nestApp{s.shop, s.blog} {
		app.startWeb(func() {})
		s.order(app, 50)
	}
	for _, app := range []*nestApp{s.shop, s.blog} {
		if s.setup == withWorkerEntry && len(app.notes("orders")) > 0 {
			s.t.Errorf("the web server of %s has run jobs: %q", app.name, app.notes("orders"))
		}
		if s.setup == withWorkerEntry {
			app.startHost()
		}
		app.awaitNotes("orders", 50)
		e2e.Eventually(s.t, Patience, "each kind of timer has run", func() bool { return len(timerKinds(app)) >= 4 })
	}
}

func (s *bullScenario) order(app *nestApp, count int) {
	for range count {
		s.orders[app]++
		app.post(fmt.Sprintf("/orders/%d", s.orders[app]))
	}
}

// stopDuringLongJob returns a function that ends the job. On plain queues, it first outlasts the host's default shutdown_timeout.
func (s *bullScenario) stopDuringLongJob(app *nestApp) (finish func()) {
	app.post("/video/stop")
	app.awaitNotes("video", 1)
	runner := app.web
	if s.setup == withWorkerEntry {
		runner = app.host
	}
	app.signal(runner, syscall.SIGTERM)
	jobEnd := time.After(28 * time.Second)
	return func() {
		if s.setup == onPlainQueues {
			<-jobEnd
		}
		app.finishVideo("stop")
		runner.Wait(Patience)
		s.seen["long job in a stop"] = strings.Join(app.notes("video"), ", ")
	}
}

// deployDuringLongJob switches the link under load, and then deletes the old release.
func (s *bullScenario) deployDuringLongJob(app *nestApp) {
	app.post("/video/deploy")
	app.awaitNotes("video", 1)
	app.release(secondRelease)
	old := app.web
	app.startWeb(func() { s.order(app, 1) })
	app.signal(old, syscall.SIGTERM)
	if s.setup == withWorkerEntry {
		app.signal(app.host, syscall.SIGHUP)
	}
	e2e.Eventually(s.t, Patience, "the new release runs jobs", func() bool {
		s.order(app, 1)
		return slices.ContainsFunc(app.notes("orders"), func(line string) bool { return strings.HasSuffix(line, secondRelease) })
	})
	app.finishVideo("deploy")
	app.awaitNotes("video", 2)
	old.Wait(Patience)
	app.awaitNotes("orders", s.orders[app])
	testenv.Must(app.t, os.RemoveAll(filepath.Join(app.root, firstRelease)))

	before := s.orders[app]
	s.order(app, 40)
	app.awaitNotes("orders", s.orders[app])
	after := strings.Join(app.notes("orders")[before:], "\n")
	s.seen["jobs of the new release"] = fmt.Sprint(strings.Count(after, secondRelease), " of 40")
	s.seen["long job in a deploy"] = strings.Join(app.notes("video"), ", ")
}

// checkOrders expects each order once, and in the application that has published it.
func (s *bullScenario) checkOrders(app *nestApp) {
	var want, got []string
	for id := range s.orders[app] {
		want = append(want, fmt.Sprint(app.name, " ", id+1))
	}
	for _, line := range app.notes("orders") {
		got = append(got, line[:strings.LastIndex(line, " ")])
	}
	e2e.SameIDs(s.t, "the orders of "+app.name, got, want)
}

// timerKinds returns the kinds of timer that have run, and marks those that have run in a worker.
func timerKinds(app *nestApp) []string {
	kinds := map[string]bool{}
	for _, line := range app.notes("timers") {
		kind, pid, _ := strings.Cut(line, " ")
		if !slices.Contains(app.webPIDs, pid) {
			kind += " outside the web server"
		}
		kinds[kind] = true
	}
	return slices.Sorted(maps.Keys(kinds))
}

// checkDeadLetters expects those of the two failed jobs that the step "retention" keeps.
func (s *bullScenario) checkDeadLetters() {
	letters := s.shop.consumer("dlq export --process=mail")
	if strings.Count(letters, "\n") != 2 || !strings.Contains(letters, `"jobType":"kept"`) {
		s.t.Errorf("dead letters:\n%s", letters)
	}
}

func (s *bullScenario) checkKeys(server *testredis.Server) {
	for _, key := range e2e.Keys(s.t, server.Client(), "*") {
		name := strings.TrimPrefix(key, "{")
		if !strings.HasPrefix(name, "shop:consumer:") && !strings.HasPrefix(name, "blog:consumer:") {
			s.t.Errorf("the key %s lacks an application's prefix", key)
		}
	}
}
