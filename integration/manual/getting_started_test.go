package manual_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestGettingStartedBuildsAShopBesideAnApplication(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const page = "getting-started.md"
	p := newShell(t)
	db := emptyDatabase(t)
	db.Exec("CREATE TABLE orders (id bigint PRIMARY KEY)")
	p.env = append(p.env, "POSTGRES_URL="+db.URL)
	checkout, err := e2e.Root()
	testenv.Must(t, err)
	shop := filepath.Join(p.Dir, "shop")
	// The test has its own consumer in PATH, and its own server.
	module := strings.Join(commandsOf(t, page, 0)[2:4], " && ")
	p.command("cd '" + checkout + "' && " + strings.ReplaceAll(module, "../shop", "'"+shop+"'"))
	p.Dir = shop
	edits := strings.NewReplacer(
		"127.0.0.1:9090", p.address,
		"// Write the order with tx here.", `if _, err := tx.Exec(ctx, "INSERT INTO orders VALUES ($1) ON CONFLICT DO NOTHING", order.ID); err != nil { return err } //`,
	)
	code := samples(t, "docs/guide/"+page, "go")
	p.WriteFile("jobs.go", code[0])
	p.WriteFile("main.go", edits.Replace(code[1]))
	start := commandsOf(t, page, 1)
	p.command(start[0])

	first := p.StartShell(p.env, start[1])
	e2e.AwaitLog(t, buildPatience, first, "order closed")
	e2e.AwaitLog(t, patience, first, "report sent")
	if status, body := e2e.Get(p.address, "/api/v1/jobs"); status != http.StatusOK || !strings.Contains(body, "the warehouse is busy") {
		t.Errorf("the dashboard does not show the retry: %d %s", status, body)
	}
	look := commandsOf(t, page, 2)
	p.awaitOutput(look[0], "No problems.")
	p.awaitOutput(look[1], "order.close")
	inPublic := db.Column("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
	if len(inPublic) != 1 || db.IsEmpty("orders") {
		t.Errorf("the order is missing, or the schema public has the tables %v", inPublic)
	}

	first.Signal(syscall.SIGINT)
	first.Wait(patience)
	second := p.StartShell(p.env, start[1])
	e2e.AwaitLog(t, buildPatience, second, "report sent")
	e2e.Eventually(t, patience, "the second job is gone", func() bool { return db.IsEmpty("jobs.consumer_jobs") })
	if log := second.Stderr.String(); strings.Contains(log, "order closed") {
		t.Errorf("the unique job has run again:\n%s", log)
	}

	p.WriteFile("jobs_test.go", code[2])
	for _, command := range commandsOf(t, page, 3) {
		p.command(command)
	}
}
