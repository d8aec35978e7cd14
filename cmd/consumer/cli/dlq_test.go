package cli_test

import (
	"fmt"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/transport/redis"
	embeddedredis "github.com/goconsumer/consumer/transport/redis/embedded"
)

// dlqWith runs a dlq subcommand with entry as the only dead letter.
func dlqWith(t *testing.T, entry string, args ...string) result {
	t.Helper()
	server, err := embeddedredis.New(redis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close(t.Context()) }()
	options, err := goredis.ParseURL(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	client := goredis.NewClient(options)
	defer func() { _ = client.Close() }()
	if err := client.LPush(t.Context(), "job:dead:{play}", entry).Err(); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf("transports: {redis: {url: %q}}\nprocesses: {play: {transport: redis, queue: play}}", server.URL())
	return execute(t, config, append(append([]string{"dlq"}, args...), "--process=play")...)
}

func TestDeadLetterCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	entry := `{"job":{"jobId":"a\u001b[2J","jobType":"t\n\u0007"},"error":"one\ntwo\u001b]0;x\u0007","at":1,"reason":"\u001bc"}`
	for _, command := range [][]string{{"ls"}, {"show", "a\x1b[2J"}} {
		got := dlqWith(t, entry, command...)
		if got.code != 0 || !strings.Contains(got.stdout, "a [2J") || strings.ContainsAny(got.stdout, "\x1b\x07") {
			t.Errorf("%q ended with %d: %q %s", command, got.code, got.stdout, got.stderr)
		}
	}
}

func TestUnreadableDeadLetterIsShownRaw(t *testing.T) {
	t.Parallel()
	for _, entry := range []string{"garbage", `{"job":{"jobId":"a","jobType":"t","payload":7},"error":"x","at":1}`} {
		got := dlqWith(t, entry, "show", jobid.Derive("", []byte(entry)))
		if got.code != 0 || !strings.Contains(got.stdout, fmt.Sprintf("\n%q\n", entry)) {
			t.Errorf("show ended with %d: %s%s, want %q", got.code, got.stdout, got.stderr, entry)
		}
	}
}
