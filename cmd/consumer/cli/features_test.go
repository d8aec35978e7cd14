package cli_test

import (
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

func TestPublishPrintsTheFirstIDForADuplicateButSendsAnExportedDeadLetter(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	config := playOn(server, "") + "state: {transport: redis}\n"
	first := `{"jobId":"first","jobType":"x","meta":{"uniqueKey":"k"}}`
	file := first + "\n" + strings.Replace(first, "first", "second", 1) + strings.Repeat("\n"+`{"jobType":"x"}`, 300)
	execute(t, config, "publish", "--process=play", "--file", writeConfig(t, file)).expect(t, 0, "first\nfirst\n", "duplicate of job first")
	execute(t, config, "publish", "--process=play", "--file", writeConfig(t, `{"job":`+first+`}`)).expect(t, 0)
	if jobs, _ := server.List(readyList); len(jobs) != 302 {
		t.Errorf("%d jobs are stored, want 302", len(jobs))
	}
}

func TestEmbeddedLeavesTheOutboxAlone(t *testing.T) {
	t.Parallel()
	// The program has no SQL driver, so an attempt to open the database would stop it.
	config := embeddedProcess + "\ndatabases: {main: {url: \"postgres://127.0.0.1:1/shop\"}}\noutbox: {database: main}\n"
	runUntil(t, cli.Options{}, config, []string{"--embedded"}, "outbox.disabled", "process.ready")
}
