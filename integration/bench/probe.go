package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// reading is what was spent up to one moment.
type reading struct {
	at     time.Time
	ownCPU time.Duration
	broker usage
}

func read(ctx context.Context, p probe) (reading, error) {
	r := reading{at: time.Now(), ownCPU: ownCPU()}
	var err error
	r.broker, err = p.usage(ctx)
	return r, err
}

// commandsBetween is how many commands the broker carried out, if that is counted.
func commandsBetween(before, after reading) (n float64, counted bool) {
	return float64(after.broker.commands - before.broker.commands), before.broker.commands >= 0
}

// awaitEmpty polls until the broker holds no job of c.
func awaitEmpty(ctx context.Context, p probe, c contender) error {
	const interval = 500 * time.Microsecond
	for {
		n, err := c.held(ctx, p)
		if err != nil || n == 0 {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d jobs are still at the broker: %w", n, ctx.Err())
		case <-time.After(interval):
		}
	}
}

func ownCPU() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err) // the arguments are constant
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// cpuOfThreads asks the scheduler, because a process's own counters have steps of 10 ms.
func cpuOfThreads(pid int) (time.Duration, error) {
	threads, err := procfs.AllThreads(pid)
	if err != nil {
		return 0, err
	}
	var total time.Duration
	for _, thread := range threads {
		stat, err := thread.Schedstat()
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return 0, err
		}
		total += time.Duration(stat.RunningNanoseconds)
	}
	return total, nil
}

// cpuOfChildren adds up the OS processes that this one has started and that still run.
func cpuOfChildren() (total time.Duration, err error) {
	for _, stat := range processStats() {
		if stat.PPID == os.Getpid() {
			cpu, childErr := cpuOfThreads(stat.PID)
			total += cpu
			err = errors.Join(err, childErr)
		}
	}
	return total, err
}

// processStats is empty where the system has no /proc.
func processStats() (stats []procfs.ProcStat) {
	processes, _ := procfs.AllProcs()
	for _, process := range processes {
		stat, err := process.Stat()
		if err == nil { // otherwise it has ended
			stats = append(stats, stat)
		}
	}
	return stats
}

// peakRSS is the process's largest resident size in MiB; 0 where the system has
// no /proc.
func peakRSS() float64 {
	status, err := os.Open("/proc/self/status")
	if err != nil {
		return 0
	}
	defer status.Close()
	for lines := bufio.NewScanner(status); lines.Scan(); {
		if fields := strings.Fields(lines.Text()); len(fields) > 1 && fields[0] == "VmHWM:" {
			kib, _ := strconv.ParseFloat(fields[1], 64)
			return kib / 1024
		}
	}
	return 0
}
