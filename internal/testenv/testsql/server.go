// Package testsql starts real PostgreSQL and MariaDB servers for tests and benchmarks.
package testsql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/mysql"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Kind is a database product, named as in CONSUMER_REQUIRE_BROKERS.
type Kind string

// The supported products.
const (
	Postgres Kind = "postgres"
	MariaDB  Kind = "mariadb"
)

// Server is a database server on a loopback port. It ends with the test process.
type Server struct {
	kind      Kind
	dir, port string
	command   []string
	programs  testserver.Programs
	process   *testserver.Process
	admin     *database.DB
	databases atomic.Int64
}

// Run starts a server with default durability. The error wraps exec.ErrNotFound if the
// product is not installed.
func Run(kind Kind) (*Server, error) {
	ports, err := testserver.FreePorts(1)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "consumer-"+string(kind)+"-")
	if err != nil {
		return nil, err
	}
	s := &Server{kind: kind, dir: dir, port: ports[0], programs: testserver.Programs{Log: filepath.Join(dir, "log")}}
	if err = s.initialize(); err == nil {
		err = s.Restart()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Server) initialize() (err error) {
	data, system := filepath.Join(s.dir, "data"), "postgres"
	install := []string{"initdb", "-D", data, "--username=test", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync"}
	serve := []string{"postgres", "-D", data, "-h", "127.0.0.1", "-p", s.port, "-k", "", "-c", "dynamic_shared_memory_type=mmap"}
	if s.kind == MariaDB {
		common := []string{"--no-defaults", "--datadir=" + data, "--tmpdir=" + s.dir, "--innodb-log-file-size=16M", "--skip-name-resolve"}
		system, install = "mysql", slices.Concat([]string{"mariadb-install-db"}, common, []string{"--skip-test-db"})
		serve = slices.Concat([]string{"mariadbd"}, common, []string{"--bind-address=127.0.0.1", "--port=" + s.port, "--socket=" + data + "/socket", "--skip-grant-tables"})
	}
	if install, err = s.resolve(install); err != nil {
		return err
	}
	if s.command, err = s.resolve(serve); err != nil {
		return err
	}
	if _, err = s.programs.Output(install...); err != nil {
		return err
	}
	s.admin, err = s.Open(s.url(system))
	return err
}

// resolve finds a command's program, also where Debian keeps it outside PATH. The servers
// refuse to run as root, so root runs them as nobody.
func (s *Server) resolve(command []string) ([]string, error) {
	debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + command[0])
	for _, candidate := range append([]string{command[0], "/usr/sbin/" + command[0]}, debian...) {
		program, err := exec.LookPath(candidate)
		if err != nil {
			continue
		}
		if command[0] = program; os.Getuid() != 0 {
			return command, nil
		}
		return append([]string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"}, command...), os.Chown(s.dir, 65534, 65534)
	}
	return nil, fmt.Errorf("%s: %w", command[0], exec.ErrNotFound)
}

func (s *Server) url(name string) string {
	return fmt.Sprintf("%s://test@127.0.0.1:%s/%s", s.kind, s.port, name)
}

// Open returns a pool for one of the server's URLs.
func (s *Server) Open(url string) (*database.DB, error) {
	if s.kind == MariaDB {
		return mysql.Open(url)
	}
	return postgres.Open(url)
}

// Create returns the URL of a new empty schema, which on MariaDB is a database.
func (s *Server) Create() (url string, err error) {
	name := fmt.Sprintf("test%d", s.databases.Add(1))
	_, err = s.admin.Pool.Exec("CREATE SCHEMA " + name)
	if s.kind == Postgres {
		name = "postgres?sslmode=disable&search_path=" + name
	}
	return s.url(name), err
}

// Crash ends the server without a checkpoint, so that Restart recovers from the log.
func (s *Server) Crash() {
	if s.process == nil {
		return
	}
	// PostgreSQL's children leave its process group. SIGQUIT ends them too.
	if s.kind == Postgres && syscall.Kill(s.process.Group(), syscall.SIGQUIT) == nil {
		<-s.process.Ended()
	}
	s.process.Kill()
	s.process = nil
}

// Restart starts a crashed server and waits until it answers.
func (s *Server) Restart() (err error) {
	if s.process != nil {
		return errors.New("the server is still running")
	}
	if s.process, err = s.programs.Start(s.command...); err != nil {
		return err
	}
	return s.programs.Await(s.process, string(s.kind), func(ctx context.Context) error { return s.admin.Pool.PingContext(ctx) })
}

// Close ends the server and removes its files.
func (s *Server) Close() {
	if s.admin != nil {
		s.admin.Close()
	}
	s.Crash()
	os.RemoveAll(s.dir)
}
