package frameworks

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// redisPassword has characters that a URL and the config file both have to escape.
const redisPassword = "s3cret/@${x}"

// laravelServers are shared by the projects of a test.
type laravelServers struct {
	redis    *testredis.Server
	postgres *testsql.Server

	// path is the projects' PATH, whose php decides on the version of Laravel.
	path string
}

// eachLaravelBroker runs a test with Laravel's own connection and ours for the same server.
func eachLaravelBroker(t *testing.T, test func(t *testing.T, servers laravelServers, stock, ours string)) {
	requireLaravel(t)
	for stock, ours := range map[string]string{"redis": "consumer-redis", "database": "consumer-postgres"} {
		t.Run(ours, func(t *testing.T) {
			t.Parallel()
			test(t, startLaravelServers(t), stock, ours)
		})
	}
}

func startLaravelServers(t *testing.T) laravelServers {
	servers := laravelServers{redis: testredis.Start(t), postgres: testsql.Start(t, testsql.Postgres), path: os.Getenv("PATH")}
	err := servers.redis.Client().ConfigSet(t.Context(), "requirepass", redisPassword).Err()
	if err != nil {
		t.Fatal(err)
	}
	return servers
}

// startNewestLaravelServers also makes the test parallel.
func startNewestLaravelServers(t *testing.T) laravelServers {
	testenv.Full(t)
	t.Parallel()
	dir, err := exec.CommandContext(t.Context(), "laravel-newest-path").Output()
	if err != nil {
		testserver.Missing(t, "laravel-newest", "the newest Laravel is not installed: run scripts/brokers.sh laravel-newest")
	}
	servers := startLaravelServers(t)
	servers.path = strings.TrimSpace(string(dir)) + ":" + servers.path
	return servers
}

// eachNewestLaravel installs the application on the newest Laravel, for consumer:run on each broker.
func eachNewestLaravel(t *testing.T, test func(t *testing.T, shop *project)) {
	t.Parallel()
	for _, connection := range []string{"consumer-redis", "consumer-postgres"} {
		t.Run(connection, func(t *testing.T) {
			shop := newProject(t, startNewestLaravelServers(t), "Shop")
			shop.install(connection)
			test(t, shop)
		})
	}
}

// project is an application whose settings are all in its .env. It is laid out as deploy tools do, with
// releases/N, the link current and a shared storage directory.
type project struct {
	t       *testing.T
	root    string
	release int
	env     []string
	db      testsql.DB

	// throughShell makes start keep the PWD of a shell, which names the target of the link.
	throughShell bool
}

func newProject(t *testing.T, servers laravelServers, name string, settings ...string) *project {
	binary, err := e2e.Stock()
	p := &project{t: t, root: t.TempDir(), release: 1}
	testenv.Must(p.t, err)
	server := "postgres://test@" + servers.postgres.Addr() + "/"
	database := strings.ToLower(name)
	servers.postgres.Connect(t, server+"postgres?sslmode=disable").Exec("CREATE DATABASE " + database)
	p.db = servers.postgres.Connect(t, server+database+"?sslmode=disable")
	for _, dir := range []string{"bin", "storage/framework", "releases/1/bootstrap/cache"} {
		testenv.Must(p.t, os.MkdirAll(filepath.Join(p.root, dir), 0o700))
	}
	testenv.Must(p.t, os.CopyFS(p.releaseDir(), os.DirFS("testdata/laravel")))
	testenv.Must(p.t, os.Symlink(binary, filepath.Join(p.root, "bin/consumer")))
	testenv.Must(p.t, os.Symlink("../../storage", filepath.Join(p.releaseDir(), "storage")))
	testenv.Must(p.t, os.Symlink("releases/1", p.dir()))
	p.env = []string{"PATH=" + filepath.Join(p.root, "bin") + ":" + servers.path, "HOME=" + p.root, e2e.StateEnv()}
	p.db.Exec(p.read("schema.sql"))
	p.write(".env", strings.Join(append([]string{
		"APP_NAME=" + name, "APP_RELEASE=release-1", "DATABASE_URL=" + p.db.URL,
		"REDIS_PORT=" + port(servers.redis.Addr), "REDIS_PASSWORD='" + redisPassword + "'",
	}, settings...), "\n")+"\n")
	p.run("composer install --no-interaction")
	return p
}

// on returns the project for a subtest, which ends the programs that it has started.
func (p *project) on(t *testing.T) *project {
	sub := *p
	sub.t = t
	return &sub
}

func (p *project) dir() string { return filepath.Join(p.root, "current") }

func (p *project) releaseDir() string {
	return filepath.Join(p.root, "releases", fmt.Sprint(p.release))
}

func (p *project) read(name string) string {
	text, err := os.ReadFile(filepath.Join(p.releaseDir(), name))
	testenv.Must(p.t, err)
	return string(text)
}

func (p *project) write(name, text string) {
	testenv.Must(p.t, os.WriteFile(filepath.Join(p.releaseDir(), name), []byte(text), 0o600))
}

func (p *project) replace(name, old, next string) {
	p.t.Helper()
	text := p.read(name)
	if !strings.Contains(text, old) {
		p.t.Fatalf("%s lacks %q", name, old)
	}
	p.write(name, strings.ReplaceAll(text, old, next))
}

// try runs a command line in the current release.
func (p *project) try(line string) (string, error) {
	cmd := exec.CommandContext(p.t.Context(), "sh", "-c", line)
	cmd.Dir = p.dir()
	cmd.Env = p.env
	output, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func (p *project) run(line string) string {
	p.t.Helper()
	output, err := p.try(line)
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", line, err, output)
	}
	return output
}

// post serves one web request in a new process.
func (p *project) post(path string) string {
	p.t.Helper()
	_, query, _ := strings.Cut(path, "?")
	code := `parse_str($_SERVER["QUERY_STRING"], $_POST); require "public/index.php";`
	output := p.run(fmt.Sprintf("REQUEST_METHOD=POST REQUEST_URI='%s' QUERY_STRING='%s' php -r '%s'", path, query, code))
	if strings.Contains(output, `"exception"`) {
		p.t.Fatalf("POST %s: %.500s", path, output)
	}
	return output
}

func (p *project) dispatch(subject, script, properties string) {
	p.t.Helper()
	p.post(fmt.Sprintf("/scripted/%s/%s?properties=%s", subject, script, url.QueryEscape("{"+properties+"}")))
}

// start runs an artisan command as Supervisor does, which enters the directory and sets no PWD.
func (p *project) start(arguments string) *e2e.Program {
	lab := e2e.NewBareLab(p.t, nil)
	lab.Dir = p.dir()
	if p.throughShell {
		return lab.StartShell(p.env, "exec php artisan "+arguments)
	}
	return lab.StartShell(p.env, "exec env -u PWD php artisan "+arguments)
}

// install takes the steps of docs/guide/laravel.md.
func (p *project) install(connection string) {
	root, err := e2e.Root()
	testenv.Must(p.t, err)
	p.run(`composer archive --no-interaction --format=tar --dir="$PWD/packages" --working-dir=` + filepath.Join(root, "sdk/php"))
	for command := range strings.Lines(firstExample(p.t, "guide/laravel.md", "sh")) {
		p.run(strings.Replace(command, "composer require", "composer require --no-interaction --no-audit", 1))
	}
	// Laravel's Composer script does this.
	p.run("php artisan package:discover")
	p.write(".env", p.read(".env")+"QUEUE_CONNECTION="+connection+"\n")
	if connection == "consumer-postgres" {
		p.run("php artisan consumer db migrate")
	}
}

// switchRelease deploys new code and a new .env. It returns the directory of the old release.
func (p *project) switchRelease() string {
	old := p.releaseDir()
	name := fmt.Sprint("release-", p.release)
	p.release++
	p.run("cp -a " + old + " " + p.releaseDir())
	for _, file := range []string{".env", "app/Jobs/Report.php"} {
		p.replace(file, name, fmt.Sprint("release-", p.release))
	}
	testenv.Must(p.t, os.Symlink(p.releaseDir(), p.dir()+".new"))
	testenv.Must(p.t, os.Rename(p.dir()+".new", p.dir()))
	return old
}

// report is the note of a Report job that has run in the current release.
func (p *project) report(name string) string {
	return fmt.Sprintf("%s code=release-%d env=release-%[2]d", name, p.release)
}

func (p *project) hasCommand(name string) bool {
	return strings.Contains(p.run("php artisan list --raw"), name)
}

func (p *project) note(subject, note string) {
	p.db.Exec("INSERT INTO notes (subject, note) VALUES ($1, $2)", subject, note)
}

func (p *project) notes(subject string) []string {
	return p.db.Column("SELECT note FROM notes WHERE subject = '" + subject + "' ORDER BY id")
}

// await returns the notes on a subject once there are at least n.
func (p *project) await(subject string, n int) []string {
	p.t.Helper()
	e2e.Eventually(p.t, Patience, fmt.Sprintf("%s has %d notes", subject, n), func() bool { return len(p.notes(subject)) >= n })
	return p.notes(subject)
}

func (p *project) expect(subject string, want ...string) {
	p.t.Helper()
	got := p.await(subject, len(want))
	if !slices.Equal(got, want) {
		p.t.Errorf("%s: got %q\nwant %q", subject, got, want)
	}
}

// awaitOutput repeats a command until its output has a text.
func (p *project) awaitOutput(line, want string) {
	p.t.Helper()
	e2e.Eventually(p.t, Patience, line+" prints "+want, func() bool {
		output, _ := p.try(line)
		return strings.Contains(output, want)
	})
}

func awaitLog(t *testing.T, program *e2e.Program, text string, times int) {
	t.Helper()
	e2e.Eventually(t, Patience, "the log has "+text, func() bool { return strings.Count(program.Stderr.String(), text) >= times })
}
