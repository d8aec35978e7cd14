package frameworks

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// Patience limits each wait of a test.
const Patience = time.Minute

const hostConfig = `
transports:
  broker: {url: %q}
state: {transport: broker}
tracking: {transport: broker}
admin: {listen: %q}
processes:
  app: {transport: broker, queue: app, retry: {max_attempts: 3, base_delay: 200ms}}
handlers:
  "*": {worker: %s}
`

// App describes the application of one framework.
type App struct {
	Testdata string      // directory of its sources
	Install  func(*Site) // installs the framework and the library into Site.Dir
	Web      []string    // command of the web server; "$PORT" in an argument is replaced
	Worker   string      // the handler's worker settings in YAML, such as {command: [php, artisan, work], count: 2}
	Handler  string      // source file that holds the text "release-1", which a deploy changes
	// OnPostgres keeps the queues and stores in the schema "Jobs". The site then has no Redis and no outbox.
	OnPostgres bool
}

// Site is an installed application with its servers.
type Site struct {
	Dir string // symbolic link to the current release
	// Env is the environment of every program. Install may add to it.
	Env      []string
	Lab      *e2e.Lab // runs the stock binary in Dir
	Postgres *testsql.Server
	DB       testsql.DB
	Admin    string // address of the host's admin server

	t       *testing.T
	app     App
	webAddr string
}

// NewSite starts the servers and installs the application. It starts no host and no web server.
func NewSite(t *testing.T, app App) *Site {
	t.Helper()
	testenv.Full(t)
	s := &Site{t: t, app: app, Admin: e2e.FreeAddress(t), webAddr: e2e.FreeAddress(t)}
	s.Postgres = testsql.Start(t, testsql.Postgres)
	s.DB = s.Postgres.Connect(t, "postgres://test@"+s.Postgres.Addr()+"/postgres?sslmode=disable")
	s.DB.Exec("CREATE TABLE done (id integer NOT NULL, release text NOT NULL)")

	root := t.TempDir()
	s.Dir = filepath.Join(root, "current")
	testenv.Must(s.t, os.CopyFS(filepath.Join(root, firstRelease), os.DirFS(app.Testdata)))
	testenv.Must(s.t, os.Symlink(firstRelease, s.Dir))

	s.Env = []string{
		"PWD=" + s.Dir, "PORT=" + port(s.webAddr),
		"DATABASE_URL=" + s.DB.URL, "CONSUMER_URL=http://" + s.Admin,
		"PGHOST=127.0.0.1", "PGPORT=" + port(s.Postgres.Addr()), "PGUSER=test", "PGDATABASE=postgres",
	}
	s.startBroker()
	app.Install(s)
	return s
}

// Library returns a copy of sdk/LANGUAGE for a package manager to install from.
func (s *Site) Library(language string) string {
	s.t.Helper()
	root, err := e2e.Root()
	testenv.Must(s.t, err)
	dir := s.t.TempDir()
	testenv.Must(s.t, os.CopyFS(dir, os.DirFS(filepath.Join(root, "sdk", language))))
	return dir
}

// Run runs a program in Dir and returns its output. The test fails unless the program succeeds.
func (s *Site) Run(program string, args ...string) string {
	s.t.Helper()
	cmd := s.command(program, args...)
	output, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
	return strings.TrimSpace(string(output))
}

func (s *Site) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), program, args...)
	cmd.Dir = s.Dir
	cmd.Env = slices.Concat(os.Environ(), s.Env)
	return cmd
}

// StartHost starts a host and waits until it is ready.
func (s *Site) StartHost() *e2e.Program {
	s.t.Helper()
	host := s.Lab.Start(e2e.Stock, s.Env, "run", "--all")
	e2e.AwaitReadiness(s.t, s.Admin, http.StatusOK, Patience)
	return host
}

// StartWeb starts the web server, which runs until the test ends.
func (s *Site) StartWeb() {
	s.t.Helper()
	var args []string
	for _, arg := range s.app.Web {
		args = append(args, strings.ReplaceAll(arg, "$PORT", port(s.webAddr)))
	}
	var output e2e.Buffer
	cmd := s.command(args[0], args[1:]...)
	cmd.Stdout = &output
	cmd.Stderr = &output
	testenv.Must(s.t, startTethered(cmd))
	s.t.Cleanup(func() {
		_ = cmd.Wait() // killed by the end of the test's context
		if s.t.Failed() {
			s.t.Logf("end of the web server's output: %s", output.Tail())
		}
	})
	e2e.Eventually(s.t, Patience, "the web server answers", func() bool {
		status, _ := e2e.Get(s.webAddr, "/up")
		return status == http.StatusOK
	})
}

// webClient opens a connection for each request. The applications' servers close an idle one within
// seconds, and a POST that crosses the close fails.
var webClient = &http.Client{Timeout: Patience, Transport: &http.Transport{DisableKeepAlives: true}}

// Post sends an empty request to the web server and returns the body. The test fails unless the status is 2xx.
func (s *Site) Post(path string) string {
	s.t.Helper()
	response, err := webClient.Post("http://"+s.webAddr+path, "application/json", nil)
	testenv.Must(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testenv.Must(s.t, err)
	if response.StatusCode/100 != 2 {
		s.t.Fatalf("POST %s: %s: %.2000s", path, response.Status, body)
	}
	return string(body)
}

// RestartPostgres ends every connection to the database.
func (s *Site) RestartPostgres() {
	s.t.Helper()
	s.Postgres.Crash()
	testenv.Must(s.t, s.Postgres.Restart())
	s.DB = s.Postgres.Connect(s.t, s.DB.URL)
	if s.app.OnPostgres {
		s.inspectPostgres()
	}
}

// switchRelease copies the first release, changes its handler and points Dir at the copy.
func (s *Site) switchRelease() {
	s.t.Helper()
	root := filepath.Dir(s.Dir)
	s.Run("cp", "-a", filepath.Join(root, firstRelease), filepath.Join(root, secondRelease))
	handler := filepath.Join(root, secondRelease, s.app.Handler)
	source, err := os.ReadFile(handler)
	testenv.Must(s.t, err)
	if !bytes.Contains(source, []byte(firstRelease)) {
		s.t.Fatalf("%s does not hold the text %s", s.app.Handler, firstRelease)
	}
	testenv.Must(s.t, os.WriteFile(handler, bytes.ReplaceAll(source, []byte(firstRelease), []byte(secondRelease)), 0o600))
	testenv.Must(s.t, os.Symlink(secondRelease, s.Dir+".new"))
	testenv.Must(s.t, os.Rename(s.Dir+".new", s.Dir))
}

func port(addr string) string {
	_, number, _ := net.SplitHostPort(addr) // the addresses come from listeners
	return number
}
