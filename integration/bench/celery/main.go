// Command celery compares the Python library with Celery on no-op jobs, on one Redis and with equal
// numbers of Python processes that run jobs. It also compares their memory. Run it in this directory.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

const repository = "../../.."

type options struct{ processes, reps, seconds int }

func main() {
	var o options
	flag.IntVar(&o.processes, "processes", 2, "Python processes that run jobs")
	flag.IntVar(&o.reps, "reps", 3, "repetitions; contenders take turns within each")
	flag.IntVar(&o.seconds, "seconds", 5, "approximate length of each measurement")
	flag.Parse()
	if min(o.processes, o.reps, o.seconds) < 1 {
		log.Fatal("-processes, -reps and -seconds must be at least 1")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	err := run(ctx, o)
	cancel()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, o options) error {
	dir, err := os.MkdirTemp("", "bench-celery-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	host := filepath.Join(dir, "consumer")
	_, err = output(exec.CommandContext(ctx, "go", "-C", repository, "build", "-o", host, "./cmd/consumer"))
	if err != nil {
		return err
	}
	programs, err := output(exec.CommandContext(ctx, repository+"/scripts/brokers.sh", "python-packages"))
	if err != nil {
		return err
	}
	python := filepath.Join(programs, "python-with-packages")
	err = os.CopyFS(dir, os.DirFS("."))
	if err != nil {
		return err
	}
	// The scripts import the library from their own directory.
	_, err = output(exec.CommandContext(ctx, python, "-m", "pip", "install", "--disable-pip-version-check", "--target="+dir, repository+"/sdk/python"))
	if err != nil {
		return err
	}
	server, stop, err := testredis.Run(dir)
	if err != nil {
		return err
	}
	defer stop()
	client := redis.NewClient(&redis.Options{Addr: server.Addr})
	defer client.Close()
	b := bench{dir: dir, python: python, redis: client, env: append(os.Environ(),
		"REDIS_URL="+server.URL(), "PYTHON="+python, "PROCESSES="+strconv.Itoa(o.processes), "C_FORCE_ROOT=1",
		"PATH="+dir+":"+os.Getenv("PATH"))}
	err = b.compareMemory(ctx)
	if err != nil {
		return err
	}
	return b.compare(ctx, contenders(host, python, o), o.reps)
}

func contenders(host, python string, o options) []contender {
	celery := func(args ...string) []string {
		return append([]string{python, "-m", "celery", "--app=theirs", "worker", "--without-gossip", "--without-mingle", "--without-heartbeat"}, args...)
	}
	return []contender{
		{
			name: "Celery, prefork", script: "theirs.py", queue: "celery", jobs: 1000 * o.seconds,
			commands: [][]string{celery("--concurrency=" + strconv.Itoa(o.processes))},
		},
		{
			name: "celery consumer", script: "theirs.py", queue: "celery", jobs: 4000 * o.seconds,
			commands: [][]string{{python, "-m", "celery", "--app=theirs", "consumer", "--concurrency=" + strconv.Itoa(o.processes)}},
		},
		{
			name: "consumer, async", script: "ours.py", queue: "dq:ready:{bench}", jobs: 20_000 * o.seconds,
			commands: [][]string{{"env", "CONCURRENCY=16", host, "--config=ours.yaml", "run", "--all"}},
		},
		{
			name: "consumer", script: "ours.py", queue: "dq:ready:{bench}", jobs: 20_000 * o.seconds,
			commands: [][]string{{host, "--config=ours.yaml", "run", "--all"}},
		},
		{
			name: "Celery, solo", script: "theirs.py", queue: "celery", jobs: 2000 * o.seconds,
			commands: slices.Repeat([][]string{celery("--pool=solo")}, o.processes),
		},
	}
}

// compare prints each contender's median rate, and its ratios to the first contender's rate.
func (b bench) compare(ctx context.Context, all []contender, reps int) error {
	loadBefore := loadAverage()
	rates, ratios := make([][]float64, len(all)), make([][]float64, len(all))
	for rep := range reps {
		for turn := range all {
			i := (rep + turn) % len(all)
			rate, err := b.measure(ctx, all[i])
			if err != nil {
				return fmt.Errorf("%s: %w", all[i].name, err)
			}
			rates[i] = append(rates[i], rate)
		}
		for i := range all {
			ratios[i] = append(ratios[i], rates[i][rep]/rates[0][rep])
		}
	}
	for i, c := range all {
		fmt.Printf("%-16s %6.0f jobs/s  ratio %5.1f  %.1f\n", c.name, median(rates[i]), median(ratios[i]), ratios[i])
	}
	fmt.Printf("load average: %s before, %s after\n", loadBefore, loadAverage())
	return nil
}

func output(cmd *exec.Cmd) (string, error) {
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run %s: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}

func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Fields(string(text))[0]
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
