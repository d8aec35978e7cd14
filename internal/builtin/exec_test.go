//go:build unix

package builtin_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
)

func shell(script string) core.Handler { return new(builtin.Commands).Exec("/bin/sh", "-c", script) }

func TestExecResults(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		script string
		want   outcome
	}{
		"0":                          {"exit 0", outcome{core.StatusSuccess, policyDelay, ""}},
		"1":                          {"exit 1", outcome{core.StatusRetry, policyDelay, "exit status 1"}},
		"65":                         {"echo >&2 no such order; exit 65", outcome{core.StatusFail, policyDelay, "no such order"}},
		"75":                         {"exit 75", outcome{core.StatusRetry, policyDelay, "exit status 75"}},
		"76":                         {"exit 76", outcome{core.StatusDefer, policyDelay, "exit status 76"}},
		"100":                        {"exit 100", outcome{core.StatusFail, policyDelay, "exit status 100"}},
		"255":                        {"exit 255", outcome{core.StatusRetry, policyDelay, "exit status 255"}},
		"a signal":                   {"kill -SEGV $$", outcome{core.StatusRetry, policyDelay, "signal: segmentation fault"}},
		"a signal after a reply":     {`echo '{"status":"SUCCESS"}'; kill -KILL $$`, outcome{core.StatusRetry, policyDelay, "signal: killed"}},
		"the last line":              {`echo working; echo '{"status":"defer","error":"busy","retryAfterMs":250}'; echo; exit 1`, outcome{core.StatusDefer, 250 * time.Millisecond, "busy"}},
		"a log record, then a crash": {`echo '{"level":"info","jobId":"job_1","status":"success"}'; exit 1`, outcome{core.StatusRetry, policyDelay, "exit status 1"}},
		"only the last line":         {`echo '{"status":"FAIL"}'; echo done`, outcome{core.StatusSuccess, policyDelay, ""}},
		"a reply without an error":   {`printf '{"status":"FAIL"}'`, outcome{core.StatusFail, policyDelay, "replied FAIL (exit status 0)"}},
		"a reply overrides stderr":   {`echo >&2 noise; echo '{"status":"RETRY","error":"why"}'`, outcome{core.StatusRetry, policyDelay, "why"}},
		"long stdout":                {`head -c 300000 /dev/zero | tr '\0' x; echo; echo '{"status":"FAIL","error":"end"}'`, outcome{core.StatusFail, policyDelay, "end"}},
		"unread stdin":               {"exec 0<&-; exit 65", outcome{core.StatusFail, policyDelay, "exit status 65"}},
		"surviving grandchild":       {"sleep 30 & exit 100", outcome{core.StatusFail, policyDelay, "exit status 100"}},
		"bytes that are not UTF-8":   {`printf 'caf\351' >&2; exit 65`, outcome{core.StatusFail, policyDelay, "caf?"}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			job := decode(t, strings.Replace(envelope, `"e":[]`, `"e":"`+strings.Repeat("x", 300_000)+`"`, 1)) // more than a pipe holds
			check(t, shell(c.script)(t.Context(), job), c.want)
		})
	}
}

func TestExecKeepsStartAndEndOfStderr(t *testing.T) {
	t.Parallel()
	err := shell(`echo the start >&2; head -c 100000 /dev/zero | tr '\0' x >&2; echo >&2; echo the end >&2; exit 1`)(t.Context(), decode(t, envelope))
	if text := err.Error(); len(text) > 2048 || !strings.HasPrefix(text, "the start\nx") || !strings.HasSuffix(text, "x\nthe end") {
		t.Errorf("%d bytes, ending in %q", len(text), text[max(0, len(text)-20):])
	}
}

func TestExecCutsStderrBetweenCharacters(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"", "x", "xx", "xxx"} { // every alignment of the cut
		err := shell(`yes 😀 | head -n 2000 | tr -d '\n' >&2; printf '`+end+`' >&2; exit 1`)(t.Context(), decode(t, envelope))
		if text := err.Error(); !strings.Contains(text, "😀…😀") || !strings.HasSuffix(text, "😀"+end) {
			t.Errorf("with suffix %q: got %q", end, text)
		}
	}
}

func TestExecPassesEnvelopeAndEnvironment(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "got")
	job := decode(t, envelope)
	if err := shell(`cat > `+file+`; printf '|%s|%s|%s' "$JOB_ID" "$JOB_TYPE" "$JOB_ATTEMPT" >> `+file)(t.Context(), job); err != nil {
		t.Fatalf("exec: %v", err)
	}
	got, err := os.ReadFile(file)
	if want := envelope + "|job_1|order.paid|3"; err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestExecRetriesAMissingCommand(t *testing.T) {
	t.Parallel()
	r := core.ResultOf(new(builtin.Commands).Exec("/nowhere/command")(t.Context(), decode(t, envelope)))
	if r.Status != core.StatusRetry || !strings.HasPrefix(r.Err.Error(), "command did not start: ") {
		t.Errorf("got %v %v", r.Status, r.Err)
	}
}

func TestExecTimeoutKillsTheProcessGroup(t *testing.T) {
	t.Parallel()
	timeout := errors.New("timed out")
	cases := map[string]struct {
		script  string
		atLeast time.Duration
	}{
		"exits on SIGTERM":     {`trap 'echo term > $DIR/end; exit 0' TERM; sleep 60 & echo $! > $DIR/pid; touch $DIR/up; wait`, 0},
		"ignores SIGTERM":      {`trap '' TERM; echo $$ > $DIR/pid; touch $DIR/up; while :; do sleep 0.1; done`, builtin.KillAfter},
		"surviving grandchild": {`sh -c "trap '' TERM; echo \$\$ > $DIR/pid; touch $DIR/up; while :; do sleep 0.1; done" & wait`, builtin.KillAfter},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			ctx, cancel := context.WithCancelCause(t.Context())
			done := make(chan error, 1)
			go func() { done <- shell("DIR="+dir+"; "+c.script)(ctx, decode(t, envelope)) }()
			waitFor(t, func() bool { _, err := os.Stat(dir + "/up"); return err == nil })
			begin := time.Now()
			cancel(timeout)
			err := <-done
			if r := core.ResultOf(err); r.Status != core.StatusRetry || !errors.Is(err, timeout) {
				t.Errorf("got %v", err)
			}
			if d := time.Since(begin); d < c.atLeast || d > c.atLeast+10*time.Second {
				t.Errorf("took %v", d)
			}
			text, err := os.ReadFile(dir + "/pid")
			if err != nil {
				t.Fatal(err)
			}
			pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
			if err != nil {
				t.Fatal(err)
			}
			// A grandchild is reaped by init, which may take a moment.
			waitFor(t, func() bool { return !alive(pid) })
		})
	}
}

func TestKillStopsRunningAndLaterCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var commands builtin.Commands
	done := make(chan error, 2)
	for i := range 2 {
		handler := commands.Exec("/bin/sh", "-c", "trap '' TERM; touch "+dir+"/"+strconv.Itoa(i)+"; sleep 60 & wait; sleep 60")
		go func() { done <- handler(t.Context(), decode(t, envelope)) }()
	}
	waitFor(t, func() bool {
		_, first := os.Stat(dir + "/0")
		_, second := os.Stat(dir + "/1")
		return first == nil && second == nil
	})
	commands.Kill()
	for range 2 {
		check(t, <-done, outcome{core.StatusRetry, policyDelay, "signal: killed"})
	}
	err := commands.Exec("/bin/sh", "-c", "sleep 60")(t.Context(), decode(t, envelope))
	check(t, err, outcome{core.StatusRetry, policyDelay, "signal: killed"})
}

// alive reports whether a process exists and is not a zombie.
func alive(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return false
	}
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err != nil || !strings.Contains(string(stat), ") Z ")
}

func waitFor(t *testing.T, ok func() bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	for !ok() {
		select {
		case <-deadline:
			t.Fatal("timed out waiting for the condition")
		case <-time.After(5 * time.Millisecond):
		}
	}
}
