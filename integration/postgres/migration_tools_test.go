package postgres

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// project is an application with its own migrations, and no config file.
type project struct {
	t         *testing.T
	tool, dir string
	db        testsql.DB
}

// newProject has its own server, so that it can use the schema public.
func newProject(t *testing.T, tool string) project {
	server := testsql.Start(t, testsql.Postgres)
	url, _, _ := strings.Cut(server.Empty(t).URL, "?")
	return project{t: t, tool: tool, dir: t.TempDir(), db: server.Connect(t, url)}
}

func eachTool(t *testing.T, test func(*testing.T, project)) {
	testenv.Full(t)
	t.Parallel()
	for _, tool := range []string{"goose", "golang-migrate"} {
		t.Run(tool, func(t *testing.T) {
			if _, err := exec.LookPath(tool); err != nil {
				testserver.Missing(t, "migration-tools", "no "+tool+": run scripts/brokers.sh migration-tools")
			}
			test(t, newProject(t, tool))
		})
	}
}

func (p project) run(program string, args ...string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Dir = p.dir
	output, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s %q: %v\n%s", program, args, err, output)
	}
	return string(output)
}

func (p project) consumer(args ...string) string {
	p.t.Helper()
	program, err := e2e.Stock()
	testenv.Must(p.t, err)
	return p.run(program, args...)
}

func (p project) url() string {
	base, _, _ := strings.Cut(p.db.URL, "?")
	return base
}

func (p project) add(name, sql string) {
	file, text := name+".up.sql", sql
	if p.tool == "goose" {
		file, text = name+".sql", "-- +goose Up\n"+sql+"\n-- +goose Down\n"
	}
	testenv.Must(p.t, os.WriteFile(filepath.Join(p.dir, file), []byte(text), 0o600))
}

func (p project) up() {
	p.t.Helper()
	p.apply([]string{"up"}, []string{"up"})
}

func (p project) apply(goose, golangMigrate []string) {
	p.t.Helper()
	url := p.url() + "?sslmode=disable"
	if p.tool == "goose" {
		p.run(p.tool, slices.Concat([]string{"postgres", url}, goose)...)
	} else {
		p.run(p.tool, slices.Concat([]string{"-path=.", "-database=" + url}, golangMigrate)...)
	}
}

func (p project) migrate(schema string) []string {
	p.t.Helper()
	applied, err := pgmigrate.Migrate(p.t.Context(), testsql.OpenTables(p.t, p.url()+"?schema="+schema))
	testenv.Must(p.t, err)
	return applied
}

func (p project) wantDone(schema string) {
	p.t.Helper()
	if applied := p.migrate(schema); applied != nil {
		p.t.Errorf("Migrate has applied %q", applied)
	}
	own := p.db.Column("SELECT schemaname || '.' || tablename FROM pg_tables WHERE tablename IN ('users', 'orders') ORDER BY 1")
	if !slices.Equal(own, []string{"public.orders", "public.users"}) {
		p.t.Errorf("the application has the tables %q", own)
	}
}

func TestAToolAppliesTheWrittenFilesBetweenItsOwn(t *testing.T) {
	eachTool(t, func(t *testing.T, p project) {
		p.add("0001_users", "CREATE TABLE users (id int);")
		p.consumer("db", "migrate", "--write=.", "--schema=jobs")
		p.add("0005_orders", "CREATE TABLE orders (id int);")
		p.up()
		p.wantDone("jobs")
		if output := p.consumer("db", "migrate", "--write=."); !strings.Contains(output, "up to date") {
			t.Errorf("a second run printed %q", output)
		}

		p.db.Exec("INSERT INTO jobs.consumer_jobs (queue, body) VALUES ('q', '{}')")
		p.db.Exec("DROP TABLE users, orders")
		p.apply([]string{"reset"}, []string{"down", "-all"})
		p.up()
		p.wantDone("jobs")
		if p.db.IsEmpty("jobs.consumer_jobs") {
			t.Error("the way down has dropped a job")
		}
	})
}

func TestAToolTakesOverFromTheMigrateOfAnEarlierRelease(t *testing.T) {
	eachTool(t, func(t *testing.T, p project) {
		// These releases had neither keys nor checkpoints, and the queue is too large for an index in a transaction.
		p.migrate("public")
		p.db.Exec("DROP VIEW consumer_queued_jobs")
		p.db.Exec("DROP TABLE consumer_job_keys, consumer_job_claims, consumer_checkpoints")
		p.db.Exec("ALTER TABLE consumer_jobs DROP key_id")
		p.db.Exec("DELETE FROM consumer_transport_migrations WHERE name >= '012'")
		p.db.Exec("INSERT INTO consumer_jobs (queue, body) SELECT 'q', convert_to(repeat('x', 1000), 'UTF8') FROM generate_series(1, 6000)")

		p.add("20260101000000_users", "CREATE TABLE users (id int);")
		p.consumer("db", "migrate", "--write=.")
		p.add("21000101000000_orders", "CREATE TABLE orders (id int);")
		p.up()
		p.wantDone("public")
		if p.db.IsEmpty("consumer_jobs HAVING count(*) = 6000") {
			t.Error("jobs are missing")
		}
	})
}

func TestThePrintedSQLCanBePastedIntoAMigration(t *testing.T) {
	eachTool(t, func(t *testing.T, p project) {
		script := p.consumer("db", "migrate", "--print", "--url="+p.url()+"?search_path=jobs")
		p.add("1_plain", script+"CREATE TABLE users (id int);")
		p.add("2_wrapped", "-- +goose StatementBegin\n"+script+"-- +goose StatementEnd\nCREATE TABLE orders (id int);")
		p.up()
		p.wantDone("jobs")
	})
}

func TestThePrintedSQLLeavesASessionOfPsqlAlone(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	p := newProject(t, "psql")
	p.add("all", p.consumer("db", "migrate", "--print", "--url="+p.url()+"?search_path=jobs")+"CREATE TABLE users (id int); CREATE TABLE orders (id int);")
	p.run(p.tool, "--no-psqlrc", "--set=ON_ERROR_STOP=1", "--file=all.up.sql", p.url())
	p.wantDone("jobs")
}
