package manual_test

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// composePostgres is the URL of the service in compose.yaml.
const composePostgres = "postgres://consumer:consumer@127.0.0.1:5432/consumer"

func TestTheCommentedPostgresEntriesOfInitRunAJob(t *testing.T) {
	testenv.Full(t)
	server := testsql.Start(t, testsql.Postgres)
	for _, want := range []string{`"127.0.0.1:5432:5432"`, "POSTGRES_USER: consumer, POSTGRES_PASSWORD: consumer"} {
		if !strings.Contains(read(t, "compose.yaml"), want) {
			t.Errorf("compose.yaml lacks %s", want)
		}
	}
	for process, c := range map[string]struct{ flags, edits []string }{
		"job-postgres": {edits: []string{"# job-postgres:", "job-postgres:"}},
		"jobs":         {flags: []string{"--python"}, edits: []string{"transport: redis", "transport: postgres"}},
	} {
		t.Run(process, func(t *testing.T) {
			lab := initLab(t, c.flags...)
			lab.Edit(append(c.edits, "# postgres:", "postgres:", composePostgres, server.Empty(t).URL,
				"127.0.0.1:6379", e2e.FreeAddress(t), "127.0.0.1:9090", "127.0.0.1:0")...)
			lab.Edit("handlers:\n", "handlers:\n  hello: {log: {}}\n")
			mustRun(lab, e2e.Stock, "db", "migrate")
			mustRun(lab, e2e.Stock, "publish", "--process="+process, "--type=hello")
			worker := lab.Start(e2e.Stock, nil, "run", "--process="+process)
			awaitLog(t, worker, "job.done")
			worker.Stop(patience)
		})
	}
}
