package workers

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// BenchmarkPHP drains no-op jobs from Redis through the stock binary with each kind of
// handler. Each has four PHP processes at a time. Run it with -benchtime=1x.
func BenchmarkPHP(b *testing.B) {
	redis, address := testredis.Start(b), startPHPServer(b)
	for b.Loop() {
		execRate, _ := drain(b, redis, 300, "concurrency: 4", "{exec: {command: [php, testdata/noop.php]}}")
		httpRate, _ := drain(b, redis, 15_000, "concurrency: 16", fmt.Sprintf(`{http: {url: "http://%s/"}}`, address))
		workerRate, peakKiB := drain(b, redis, 100_000, "concurrency: 16", "{worker: {command: [php, ../../examples/workers/worker.php], count: 4, max_jobs: 10000}}")
		b.ReportMetric(execRate, "exec-jobs/s")
		b.ReportMetric(httpRate, "http-jobs/s")
		b.ReportMetric(workerRate, "worker-jobs/s")
		b.ReportMetric(workerRate/execRate, "worker/exec")
		b.ReportMetric(workerRate/httpRate, "worker/http")
		b.ReportMetric(float64(peakKiB)/1024, "host-MiB")
	}
}

// BenchmarkLibraryOverhead compares the PHP example with a bare read-reply loop. It reports
// the median ratio of short paired runs, which tolerates a busy machine. Run it with -benchtime=1x.
func BenchmarkLibraryOverhead(b *testing.B) {
	redis, dirs := testredis.Start(b), [2]string{"../../examples/workers", "testdata/protocol1"}
	for b.Loop() {
		var ratios []float64
		for pair := range 11 {
			var rates [2]float64
			for _, i := range []int{pair % 2, 1 - pair%2} {
				rates[i], _ = drain(b, redis, 20_000, "concurrency: 16", "{worker: {command: [php, "+dirs[i]+"/worker.php], count: 4}}")
			}
			ratios = append(ratios, rates[0]/rates[1])
		}
		slices.Sort(ratios)
		b.ReportMetric(ratios[len(ratios)/2], "library/bare")
		b.ReportMetric(ratios[0], "lowest")
		b.ReportMetric(ratios[len(ratios)-1], "highest")
	}
}

// drain returns the jobs per second from the first fetch to the last settlement, and
// the host's peak memory.
func drain(b *testing.B, redis *testredis.Server, jobs int, settings, handler string) (rate float64, peakKiB int) {
	const ready = "dq:ready:{play}"
	ctx, client := b.Context(), redis.Client()
	binary, err := e2e.Stock()
	testenv.Must(b, err)
	bodies := make([]any, jobs)
	for i := range bodies {
		bodies[i] = e2e.Envelope(strconv.Itoa(i), "php.greet", `{"name":"world"}`)
	}
	testenv.Must(b, client.LPush(ctx, ready, bodies...).Err())
	file := filepath.Join(b.TempDir(), "consumer.yaml")
	writeFile(b, file, strings.Replace(config(settings+", retry: {max_attempts: 1}", handler), "REDIS", redis.URL(), 1))

	host := exec.CommandContext(ctx, binary, "--config", file, "run", "--all")
	var log e2e.Buffer
	host.Stderr = &log
	testenv.Must(b, host.Start())
	poll(b, func() bool { return client.LLen(ctx, ready).Val() < int64(jobs) })
	start := time.Now()
	poll(b, func() bool {
		return client.LLen(ctx, ready).Val() == 0 && len(client.Keys(ctx, "*processing*").Val()) == 0
	})
	rate, peakKiB = float64(jobs)/time.Since(start).Seconds(), e2e.PeakKiB(host.Process.Pid)
	testenv.Must(b, host.Process.Signal(syscall.SIGTERM))
	if err := host.Wait(); err != nil || strings.Contains(log.String(), `"msg":"job.`) {
		b.Fatalf("not every job succeeded (%v):\n%s", err, log.Tail())
	}
	cpu := host.ProcessState.UserTime() + host.ProcessState.SystemTime()
	b.Logf("%s: %v CPU per job in the host and its children", handler, cpu/time.Duration(jobs))
	return rate, peakKiB
}

func startPHPServer(b *testing.B) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(b, err)
	address = listener.Addr().String()
	testenv.Must(b, listener.Close())
	server := exec.Command("php", "-q", "-S", address, "testdata/noop.php")
	server.Env = append(os.Environ(), "PHP_CLI_SERVER_WORKERS=4")
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	testenv.Must(b, server.Start())
	b.Cleanup(func() {
		_ = syscall.Kill(-server.Process.Pid, syscall.SIGKILL)
		_ = server.Wait()
	})
	poll(b, func() bool { code, _ := e2e.Get(address, "/"); return code != 0 })
	return address
}

func poll(b *testing.B, done func() bool) {
	b.Helper()
	for deadline := time.Now().Add(2 * patience); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.Fatal("timed out")
		}
	}
}
