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
	"deduplication", "remove-retry", "retry", "retention", "scope", "queue-while-paused", "resume",
}

func TestBullMQApplicationBehavesTheSameAfterTheStepsOfThePage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, version := range []string{"nest10", "nest11"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			project := newNestProject(t, version)
			project.build()
			want := runBullScenario(project, false)
			project.followPage()
			project.build()
			got := runBullScenario(project, true)
			for _, step := range slices.Sorted(maps.Keys(want)) {
				t.Logf("%s on BullMQ: %s", step, want[step])
				if got[step] != want[step] {
					t.Errorf("%s differs: %s", step, got[step])
				}
			}
		})
	}
}

// bullScenario has two applications with the same queue names on one Redis.
type bullScenario struct {
	t          *testing.T
	hasHosts   bool
	shop, blog *nestApp
	orders     map[*nestApp]int
	seen       map[string]string
}

// runBullScenario returns what each step has seen.
func runBullScenario(project nestProject, hasHosts bool) map[string]string {
	server := testredis.Start(project.t)
	defer server.Stop()
	env := "REDIS_PORT=" + port(server.Addr)
	s := bullScenario{
		t: project.t, hasHosts: hasHosts, shop: project.deployAs("shop", env), blog: project.deployAs("blog", env),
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
	if hasHosts {
		s.checkDeadLetters()
		s.checkKeys(server)
		s.shop.host.Kill()
	}
	s.shop.web.Kill()
	s.blog.web.Kill()
	return s.seen
}

// start publishes before any host runs.
func (s *bullScenario) start() {
	for _, app := range []*nestApp{s.shop, s.blog} {
		app.startWeb(func() {})
		s.order(app, 50)
	}
	for _, app := range []*nestApp{s.shop, s.blog} {
		if s.hasHosts && len(app.notes("orders")) > 0 {
			s.t.Errorf("the web server of %s has run jobs: %q", app.name, app.notes("orders"))
		}
		if s.hasHosts {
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

// stopDuringLongJob returns a function that ends the job, once it has outlasted the host's default shutdown_timeout.
func (s *bullScenario) stopDuringLongJob(app *nestApp) (finish func()) {
	app.post("/video/stop")
	app.awaitNotes("video", 1)
	runner := app.web
	if s.hasHosts {
		runner = app.host
	}
	app.signal(runner, syscall.SIGTERM)
	jobEnd := time.After(28 * time.Second)
	return func() {
		<-jobEnd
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
	if s.hasHosts {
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
	app.must(os.RemoveAll(filepath.Join(app.root, firstRelease)))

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
