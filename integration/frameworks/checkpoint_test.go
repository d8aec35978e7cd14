package frameworks

import (
	"slices"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestCheckpointInsideATransactionOfLaravelIsAnError(t *testing.T) {
	requireLaravel(t)
	shop := newProject(t, startLaravelServers(t), "Shop")
	shop.install("consumer-redis")
	shop.write("consumer.yaml", "handlers: {import: {worker: {command: [php, importer.php], count: 1}}}")
	shop.startHost("")
	shop.run("php artisan consumer publish --process=default --type=import --payload={}")
	shop.expect("import", "refused at 1")
}

func TestNestJSProcessorThatCatchesItsYieldContinuesWithoutAnAttempt(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	app := newModuleApp(t, "nest11", map[string]any{"host": "127.0.0.1", "port": port(testredis.Start(t).Addr)})
	app.startHost()
	app.consumer("publish --process=ledger --type=import --payload={} --meta=bullQueue=ledger")
	app.awaitNotes("imports", 1)
	app.host.Stop(Patience)
	app.startHost()
	app.awaitNotes("imports", 3)
	want := []string{"start 1 after 0 attempts", "caught", "start 2 after 0 attempts"}
	if !slices.Equal(app.notes("imports"), want) {
		t.Errorf("got %q, want %q", app.notes("imports"), want)
	}
}
