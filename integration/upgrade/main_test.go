// Package upgrade tests the current build on data that the baseline releases stored, and upgrades a fleet from the last one.
package upgrade

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// The releases of scripts/baseline.sh.
const (
	firstRelease     = "aac609e"
	storesRelease    = "8ab7b53" // the first with tracking, state and SQL
	workflowsRelease = "32e2c20" // the first with workflows, the fleet, run-time schedules and flow control
	postgresRelease  = "426c474" // the first with the PostgreSQL transport and stores
	keysRelease      = "c0732c3" // the first with keyed queues, checkpoints, signals, notifications and NestJS
	heldRelease      = "37db119" // the first with held jobs, incidents and Redis workflow format 3
	addressesRelease = "69fe5c6" // the first with addresses, subscribers' records, silences and shared samples
	lastRelease      = "d5e742b" // the first with manifests
)

var releases = []string{firstRelease, storesRelease, workflowsRelease, postgresRelease, keysRelease, heldRelease, addressesRelease, lastRelease}

// since returns a release and all later ones.
func since(release string) []string { return releases[slices.Index(releases, release):] }

const (
	workerPackage = "./integration/worker"
	limit         = 20 * time.Second
)

// extracting serialises scripts/baseline.sh.
var extracting sync.Mutex

// builds holds the e2e.Binary of each output path.
var builds sync.Map

// sourceOf returns the directory with the files of a release.
func sourceOf(t *testing.T, release string) string {
	t.Helper()
	testenv.Full(t)
	extracting.Lock()
	printed, err := exec.Command("../../scripts/baseline.sh", release).Output()
	extracting.Unlock()
	if err != nil {
		testserver.Missing(t, "baseline", "scripts/baseline.sh needs a clone with full history: "+err.Error())
	}
	return strings.TrimSpace(string(printed))
}

// build compiles a main package or file against a release, once.
func build(t *testing.T, release, source string) e2e.Binary {
	t.Helper()
	dir := sourceOf(t, release)
	path := filepath.Join(dir, "bin", strings.TrimSuffix(filepath.Base(source), ".go"))
	once, _ := builds.LoadOrStore(path, e2e.Binary(sync.OnceValues(func() (string, error) {
		if out, err := exec.Command("go", "-C", dir, "build", "-buildvcs=false", "-ldflags=-w", "-o", path, source).CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s with release %s: %w: %s", source, release, err, out)
		}
		return path, nil
	})))
	binary := once.(e2e.Binary)
	if _, err := binary(); err != nil {
		t.Fatal(err)
	}
	return binary
}

// deploy is deployRelease for storesRelease.
func deploy(t *testing.T, keys ...string) (old, current e2e.CLI) {
	return deployRelease(t, storesRelease, keys...)
}

// deployRelease returns a release and the current build on one Redis with both stores. keys are
// added to the process.
func deployRelease(t *testing.T, release string, keys ...string) (old, current e2e.CLI) {
	binary := build(t, release, workerPackage)
	return deployOn(e2e.NewRedisPlay(t, "1"), binary, keys...)
}

// postgresLab returns a lab on a schema that only the given release has migrated.
func postgresLab(t *testing.T, release e2e.Binary) *e2e.Lab {
	testenv.Transport(t, "postgres")
	server := testsql.Start(t, testsql.Postgres)
	l := e2e.NewPlay(t, &e2e.Postgres{Server: server, DB: server.Empty(t)}, "1")
	e2e.CLI{Lab: l, Binary: release}.Command("db", "migrate")
	return l
}

// deployOn returns a release and the current build on a lab whose broker also holds both stores.
func deployOn(l *e2e.Lab, binary e2e.Binary, keys ...string) (old, current e2e.CLI) {
	for _, key := range keys {
		l.Extend(key)
	}
	l.Edit("handler_timeout: 2s", "handler_timeout: 5m", "lease: 2s", "lease: 1m")
	stores := fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n", l.Broker.Transport())
	l.Append(stores + `handlers:
  report:
    exec:
      command: [printf, '%s\n', '{"progress":{"done":1,"total":4}}', '{"log":"größer"}', '{"status":"SUCCESS","result":{"rows":3}}']
`)
	return e2e.CLI{Lab: l, Binary: binary}, e2e.CLI{Lab: l, Binary: e2e.Worker}
}

// storesTest is a test of a release and the current build on the same queue and stores.
type storesTest func(t *testing.T, old, current e2e.CLI)

// onRedis runs a parallel subtest for the Redis stores of a release. keys are added to the process.
func onRedis(t *testing.T, release string, keys []string, test storesTest) {
	t.Run(release+"/Redis", func(t *testing.T) {
		t.Parallel()
		old, current := deployRelease(t, release, keys...)
		test(t, old, current)
	})
}

// onPostgres is onRedis for PostgreSQL. The test must call migrate, after which postgresRelease cannot use the stores.
func onPostgres(t *testing.T, release string, keys []string, test storesTest) {
	t.Run(release+"/PostgreSQL", func(t *testing.T) {
		t.Parallel()
		binary := build(t, release, workerPackage)
		old, current := deployOn(postgresLab(t, binary), binary, keys...)
		test(t, old, current)
	})
}

// onRedisStores runs a test for the Redis stores of a feature's first release, and of the later ones.
func onRedisStores(t *testing.T, first string, keys []string, test storesTest) {
	for _, release := range since(first) {
		onRedis(t, release, keys, test)
	}
}

// fromEachStore is onRedisStores that adds both versions of the PostgreSQL stores.
func fromEachStore(t *testing.T, first string, keys []string, test storesTest) {
	onRedisStores(t, first, keys, test)
	for _, release := range since(postgresRelease) {
		onPostgres(t, release, keys, test)
	}
}

// fromKeysRelease runs a test for both kinds of stores of keysRelease and of the later releases.
func fromKeysRelease(t *testing.T, keys []string, test storesTest) {
	onBothStores(t, keys, test, since(keysRelease)...)
}

// onBothStores runs a test for both kinds of stores of each release.
func onBothStores(t *testing.T, keys []string, test storesTest, releases ...string) {
	for _, release := range releases {
		onRedis(t, release, keys, test)
		onPostgres(t, release, keys, test)
	}
}

// fromHeldRelease is fromKeysRelease without keysRelease.
func fromHeldRelease(t *testing.T, keys []string, test storesTest) {
	onBothStores(t, keys, test, since(heldRelease)...)
}

// migrate does what an upgrade on PostgreSQL begins with.
func migrate(current e2e.CLI) {
	if isOnPostgres(current) {
		current.Command("db", "migrate")
	}
}

func isOnPostgres(c e2e.CLI) bool {
	_, isPostgres := c.Broker.(*e2e.Postgres)
	return isPostgres
}

// sameOutput expects the current build to print every JSON value that the old release prints.
func sameOutput(old, current e2e.CLI, args ...string) {
	old.T.Helper()
	remember(old, args).expectOf(current)
}

// outputs are what a release has printed for some commands.
type outputs map[*[]string]any

func remember(old e2e.CLI, commands ...[]string) outputs {
	old.T.Helper()
	printed := outputs{}
	for _, args := range commands {
		var output any
		old.Decode(&output, args...)
		printed[&args] = output
	}
	return printed
}

func (o outputs) expectOf(current e2e.CLI) {
	current.T.Helper()
	for args, want := range o {
		var got any
		current.Decode(&got, *args...)
		if !includes(got, want) {
			current.T.Errorf("%v:\n got %v\nwant %v", *args, got, want)
		}
	}
}

// includes compares JSON values, allowing further members in got's objects.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, value := range want {
			ok = ok && includes(object[name], value)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, includes)
	}
	return got == want
}

// bothStreams is CLI.Command that adds stderr, where stats describes the keys.
func bothStreams(c e2e.CLI, args []string) string {
	c.T.Helper()
	code, stdout, stderr := c.Run(c.Binary, args...)
	if code != 0 {
		c.T.Fatalf("%v: exit code %d: %s%s", args, code, stdout, stderr)
	}
	return stdout + stderr
}

// wantPrinted expects a text in the output of a command.
func wantPrinted(c e2e.CLI, text string, args ...string) {
	c.T.Helper()
	printed := bothStreams(c, args)
	if !strings.Contains(printed, text) {
		c.T.Errorf("%v: want %q in:\n%s", args, text, printed)
	}
}

// awaitPrinted repeats a command until its output has a text.
func awaitPrinted(c e2e.CLI, text string, args ...string) {
	c.T.Helper()
	e2e.Eventually(c.T, limit, fmt.Sprint(args, " prints ", text), func() bool { return strings.Contains(bothStreams(c, args), text) })
}
