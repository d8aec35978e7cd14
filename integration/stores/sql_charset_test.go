package stores

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// testLatin1Conversion writes UTF-8 over a latin1 session, as release 8ab7b53 did, and then runs
// the manual's statements.
func testLatin1Conversion(t *testing.T, server *testsql.Server) {
	db, settings := server.Migrated(t), "client_encoding=LATIN1"
	if db.Dialect == database.MySQL {
		settings = "charset=latin1"
	}
	old := withSettings(t, server, db, settings)
	old.Exec(insert, "a", awkwardPayload)
	old.Exec("INSERT INTO consumer_dead_letters (process, job_id, job_type, reason, error, failed_at, record) VALUES ('p', ?, 't', 'failed', '', 0, ?)", awkward, awkwardPayload)
	stored := func() []string {
		return slices.Concat(db.Column("SELECT job FROM consumer_outbox"), db.Column("SELECT concat(job_id, record) FROM consumer_dead_letters"))
	}
	want := []string{awkwardPayload, awkward + awkwardPayload}
	if slices.Equal(stored(), want) {
		t.Fatal("the rows are not doubly encoded")
	}
	manual, err := os.ReadFile("../../docs/upgrading.md")
	testenv.Must(t, err)
	_, script, _ := strings.Cut(string(manual), "```sql\n-- "+string(db.Dialect)+"\n")
	script, _, _ = strings.Cut(script, ";\n```")
	for statement := range strings.SplitSeq(script, ";") {
		db.Exec(statement)
	}
	if got := stored(); !slices.Equal(got, want) {
		t.Errorf("converted rows: %q", got)
	}
}
