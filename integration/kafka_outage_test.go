package integration

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

func TestB53_ATopicOfKafkaThatIsDeletedUnderAWorkerIsNamedAndReadAgainOnceItIsMade(t *testing.T) {
	t.Parallel()
	b := newKafka(t)
	l := newAdminFor(t, b)
	l.push("play", "play.job", 0, 20, func(int) string { return "{}" })
	p := l.start(binaries.worker, nil, "run", "--process=play")
	addr := p.adminAddr()
	awaitReadiness(t, addr, http.StatusOK, 20*time.Second)
	l.awaitEmpty("play", 20*time.Second)
	if _, err := b.admin.DeleteTopic(t.Context(), b.topic("play")); err != nil {
		t.Fatal(err)
	}
	if body := awaitReadiness(t, addr, http.StatusServiceUnavailable, 5*time.Second); !strings.Contains(body, b.topic("play")) || !strings.Contains(body, "does not exist") {
		t.Errorf("/readyz does not say what is missing: %s", body)
	}
	delete(b.made, b.topic("play"))
	l.push("play", "play.job", 20, 20, func(int) string { return "{}" })
	awaitReadiness(t, addr, http.StatusOK, 10*time.Second)
	eventually(t, 20*time.Second, "what is in the new topic has run", func() bool { return len(results(l.readLedger(), "SUCCESS")) == 40 })
	p.stop(10 * time.Second)
}

// cpuTime is what a process has used so far.
func cpuTime(t *testing.T, pid int) time.Duration {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	ticks := 0
	for _, field := range fields[11:13] {
		n, err := strconv.Atoi(field)
		if err != nil {
			t.Fatal(err)
		}
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond // USER_HZ is 100
}

func TestB25_AWorkerStopsInTimeAlthoughKafkaDoesNotAnswer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fault func(proxy *testkafka.Proxy)
		early bool // before the start
		codes []int
	}{
		"offsets cannot be looked up": {func(proxy *testkafka.Proxy) {
			proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
				if m.Request == kmsg.ListOffsets {
					return testproxy.Cut
				}
				return testproxy.Pass
			})
		}, true, []int{0}},
		"the coordinator is a black hole": {func(proxy *testkafka.Proxy) { proxy.Stall(testproxy.ToClient) }, false, []int{0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const shutdown = 5 * time.Second // shutdown_timeout of playConfig
			b := newKafka(t)
			l := newPlayFor(t, b, "1")
			if code, _, stderr := l.run(binaries.stock, "publish", "--process=play", "--type=play.job", "--count=50", `--payload={"ms":200}`); code != 0 { // makes the topics
				t.Fatalf("publish: exit code %d: %s", code, stderr)
			}
			proxy := b.server.Proxy(t)
			l.configure(strings.ReplaceAll(l.readConfig(), b.address(), proxy.Addr()))
			if test.early {
				test.fault(proxy)
			}
			p := l.start(binaries.worker, nil, "run", "--process=play")
			if test.early {
				eventually(t, 20*time.Second, "the worker has joined its group", func() bool {
					described, err := b.admin.DescribeGroups(t.Context(), b.group("play"))
					return err == nil && len(described[b.group("play")].Members) == 2
				})
			} else {
				eventually(t, 20*time.Second, "the worker is at work", func() bool { return len(l.readLedger()) > 3 })
				test.fault(proxy)
			}
			used, asked := cpuTime(t, p.cmd.Process.Pid), time.Now()
			p.signal(syscall.SIGTERM)
			code := p.wait(shutdown + 2*time.Second)
			took := time.Since(asked)
			used = p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime() - used
			t.Logf("exit code %d after %s, %s of a CPU", code, took.Round(time.Millisecond), used)
			if !slices.Contains(test.codes, code) {
				t.Errorf("exit code %d, want one of %v:\n%s", code, test.codes, p.stderr.tail())
			}
			if used > max(took*3/10, 500*time.Millisecond) {
				t.Errorf("it used %s of a CPU in %s", used, took)
			}
		})
	}
}
