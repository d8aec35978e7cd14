package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/transport/redis"
	embeddedredis "github.com/goconsumer/consumer/transport/redis/embedded"
)

// site is a Redis with tracking, the enabled processes orders and mails, and the disabled process old.
type site struct {
	t      *testing.T
	config string
	redis  *goredis.Client
}

func newSite(t *testing.T) *site {
	t.Helper()
	t.Parallel()
	server, err := embeddedredis.New(redis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close(context.Background()) })
	options, err := goredis.ParseURL(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, redis: goredis.NewClient(options)}
	t.Cleanup(func() { _ = s.redis.Close() })
	s.config = fmt.Sprintf(`state: {transport: redis}
tracking: {transport: redis}
transports:
  redis: {url: %q}
processes:
  orders: {transport: redis, queue: orders, concurrency_limit: {limit: 2}}
  mails: {transport: redis, queue: mails}
  old: {transport: redis, queue: old, enabled: false}
`, server.URL())
	return s
}

// addDeadLetter stores a dead letter whose payload has its id as ref.
func (s *site) addDeadLetter(queue, id, jobType string, age time.Duration) {
	s.t.Helper()
	record := fmt.Sprintf(`{"job":{"jobId":%q,"jobType":%q,"payload":{"ref":"ref-%[1]s"}},"error":"boom","reason":"failed","at":%[3]d}`,
		id, jobType, time.Now().Add(-age).Unix())
	if err := s.redis.LPush(s.t.Context(), "job:dead:{"+queue+"}", record).Err(); err != nil {
		s.t.Fatal(err)
	}
}

// publish returns the id of a new job of orders.
func (s *site) publish(flags string) string {
	s.t.Helper()
	return strings.TrimSpace(s.script("publish --process=orders "+flags, 0).stdout)
}

// script runs a command line without a terminal, and checks its exit code and parts of its output.
func (s *site) script(line string, code int, parts ...string) result {
	s.t.Helper()
	got := execute(s.t, s.config, strings.Fields(line)...)
	s.check(line, got, code, parts)
	return got
}

// check wants each part in the output, unless it starts with "!".
func (s *site) check(line string, got result, code int, parts []string) {
	s.t.Helper()
	output := got.stdout + got.stderr
	if got.code != code {
		s.t.Errorf("%s: exit code %d, want %d:\n%s", line, got.code, code, output)
	}
	for _, part := range parts {
		text, unwanted := strings.CutPrefix(part, "!")
		if strings.Contains(output, text) == unwanted {
			s.t.Errorf("%s: want %q:\n%s", line, part, output)
		}
	}
}

// wantJSON runs a command line with -o json and compares all of stdout.
func (s *site) wantJSON(line string, code int, want string) {
	s.t.Helper()
	got := s.script(line+" -o json", code).stdout
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(got)); err != nil || compact.String() != want {
		s.t.Errorf("%s printed %s (%v), want %s", line, got, err, want)
	}
}

// terminal is script on a pseudo-terminal, where the user types an answer.
func (s *site) terminal(line, answer string, code int, parts ...string) {
	s.t.Helper()
	s.check(line, s.onTerminal(line, answer, nil), code, parts)
}

// onTerminal returns what the terminal shows as stderr. stdout redirects the results, unless it is nil.
func (s *site) onTerminal(line, answer string, stdout io.Writer) result {
	s.t.Helper()
	user, device, err := pty.Open()
	if err != nil {
		s.t.Skipf("no pseudo-terminal: %v", err)
	}
	defer func() { _ = user.Close() }()
	if _, err := io.WriteString(user, answer+"\n"); err != nil {
		s.t.Fatal(err)
	}
	screen := make(chan []byte)
	go func() {
		shown, _ := io.ReadAll(user) // It ends with an error when the device is closed.
		screen <- shown
	}()
	if stdout == nil {
		stdout = device
	}
	code := cli.Execute(s.t.Context(), cli.Options{}, cli.Process{
		Args: strings.Fields(line), Stdin: device, Stdout: stdout, Stderr: device,
		Env: []string{"CONSUMER_CONFIG=" + writeConfig(s.t, s.config)}, Signals: make(chan os.Signal),
	})
	_ = device.Close()
	return result{code: code, stderr: string(<-screen)}
}
