package commands

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func frameWidth(lines []string) int {
	width := 0
	for _, line := range lines {
		width = max(width, utf8.RuneCountInString(line))
	}
	return width
}

func TestWatchedStatsAreALiveTableOnATerminal(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Push("play", "play.job", 0, 42, func(int) string { return `{}` })
	for name, quit := range map[string]func(*e2e.Terminal){
		"q":       func(x *e2e.Terminal) { x.Press("q") },
		"Ctrl-C":  func(x *e2e.Terminal) { x.Press("\x03") },
		"SIGTERM": func(x *e2e.Terminal) { x.Signal(syscall.SIGTERM) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := e2e.NewRedisLabOn(t, l.Server, l.ReadConfig())
			x := l.StartTerminal(24, 150, nil, "stats", "--watch", "--interval=100ms")
			x.Shows(10*time.Second, "\x1b[?1049h", "play", "42", "█")
			if lines := x.Frame(); len(lines) > 24 || frameWidth(lines) > 150 {
				t.Errorf("a frame of %d lines, %d wide", len(lines), frameWidth(lines))
			}
			x.Resize(5, 45)
			e2e.Eventually(t, 10*time.Second, "the table fits the smaller terminal", func() bool {
				lines := x.Frame()
				return len(lines) > 0 && len(lines) <= 5 && frameWidth(lines) <= 45 && strings.Contains(strings.Join(lines, "\n"), "42")
			})
			quit(x)
			if code := x.Wait(5 * time.Second); code != 0 {
				t.Errorf("exit code %d:\n%s", code, x.Stdout.Tail())
			}
			x.Shows(time.Second, "\x1b[?25h\x1b[?1049l") // the cursor and the screen of before
			after, err := term.GetState(int(x.Device.Fd()))
			if err != nil || *after != *x.InitialState {
				t.Errorf("the terminal is not as it was: %v", err)
			}
		})
	}
}

func TestWatchedStatsAreLinesWithoutATerminal(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Push("play", "play.job", 0, 42, func(int) string { return `{}` })
	line := regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ process=play transport=redis queue=play ready=42 delayed=0 in_flight=0 dead=0 oldest_seconds=\d+\.\d lag=- rate=- paused=false$`)
	object := regexp.MustCompile(`^\[\{"process":"play","transport":"redis","queue":"play","ready":42,.*"rate":null,"paused":false,"sample_age_seconds":[\d.]+\}\]$`)
	for _, c := range []struct {
		args []string
		want *regexp.Regexp
	}{{nil, line}, {[]string{"-o", "json"}, object}} {
		p := l.Start(e2e.Stock, nil, append([]string{"stats", "--watch", "--interval=100ms"}, c.args...)...)
		e2e.Eventually(t, 10*time.Second, "three looks", func() bool { return strings.Count(p.Stdout.String(), "\n") >= 3 })
		p.Signal(syscall.SIGINT)
		if code := p.Wait(5 * time.Second); code != 0 || p.Stderr.String() != "" {
			t.Errorf("exit code %d, stderr %q", code, p.Stderr.String())
		}
		for text := range strings.Lines(p.Stdout.String()) {
			if !c.want.MatchString(strings.TrimSuffix(text, "\n")) {
				t.Errorf("a line is %q", text)
			}
		}
	}
}

func TestWatchedStatsTellTheRateOfARunningHost(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	p := l.Start(e2e.Stock, nil, "stats", "--watch", "--interval=200ms")
	e2e.Eventually(t, 10*time.Second, "a first look", func() bool { return strings.Contains(p.Stdout.String(), "ready=0") })
	l.Push("play", "play.job", 0, 4000, func(int) string { return `{"ms":20}` }) // The drain must outlast two samples.
	worker := l.StartPlay()
	rate := regexp.MustCompile(`rate=[1-9]`)
	e2e.Eventually(t, 20*time.Second, "a rate", func() bool { return rate.MatchString(p.Stdout.String()) })
	l.Server.Kill()
	e2e.Eventually(t, 20*time.Second, "numbers that nobody knows", func() bool { return strings.Contains(p.Stdout.String(), "ready=- delayed=- in_flight=- dead=-") })
	e2e.Eventually(t, 10*time.Second, "the error is printed", func() bool { return p.Stderr.String() != "" })
	if n := strings.Count(p.Stderr.String(), "cannot be reached"); n != 1 {
		t.Errorf("the broker that is down is told of %d times:\n%s", n, p.Stderr.Tail())
	}
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	worker.Kill()
}

func TestPurgeAsksTheTerminal(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	e2e.PushDeadRecords(l, 3, func(int) string { return e2e.DeadRecord(e2e.Envelope("dead", "play.job", `{}`)) })
	for _, c := range []struct {
		keys string
		code int
		left int
	}{{"n\r", 1, 3}, {"\r", 1, 3}, {"\x04", 1, 3}, {"\x03", 130, 3}, {"yes\r", 0, 0}} {
		x := l.StartTerminal(24, 80, nil, "dlq", "purge", "--process=play")
		x.Shows(10*time.Second, "Remove 3 dead letters of process play permanently? [y/N]")
		x.Press(c.keys)
		if code := x.Wait(5 * time.Second); code != c.code || len(e2e.DeadRecords(l)) != c.left {
			t.Errorf("%q: exit code %d, %d are left, want %d and %d:\n%s", c.keys, code, len(e2e.DeadRecords(l)), c.code, c.left, x.Stdout.Tail())
		}
	}
}

func TestDeadLetterVerbsShowABarOnATerminalOnly(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	e2e.PushDeadRecords(l, 40, func(i int) string {
		return e2e.DeadRecord(e2e.Envelope("dead-"+string(rune('a'+i%26)), "play.job", `{}`))
	})
	stdout, err := os.CreateTemp(t.TempDir(), "stdout")
	if err != nil {
		t.Fatal(err)
	}
	defer stdout.Close()
	for _, c := range []struct{ verb, word string }{{"export", "40 exported"}, {"replay", "40 replayed"}} {
		x := l.StartTerminal(24, 120, stdout, "dlq", c.verb, "--process=play")
		if code := x.Wait(10 * time.Second); code != 0 {
			t.Fatalf("exit code %d: %s", code, x.Stdout.Tail())
		}
		x.Shows(time.Second, "40 / 40", c.word)
	}
	text, err := os.ReadFile(stdout.Name())
	if err != nil || strings.Count(string(text), "\n") != 41 || strings.Contains(string(text), "\x1b") {
		t.Errorf("stdout: %v, %d lines:\n%s", err, strings.Count(string(text), "\n"), text)
	}
}
