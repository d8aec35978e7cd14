package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// memoryJobs run before the measurement, because a forked worker copies the pages that it uses.
const memoryJobs = 3000

// compareMemory prints the memory of three workers of a 100 MiB application, with all processes around them.
func (b bench) compareMemory(ctx context.Context) error {
	theirs, err := b.measureMemory(ctx, "worker")
	if err != nil {
		return err
	}
	ours, err := b.measureMemory(ctx, "consumer")
	if err != nil {
		return err
	}
	fmt.Printf("PSS: Celery, prefork %d MiB; celery consumer %d MiB; ratio %.2f\n", theirs>>10, ours>>10, float64(ours)/float64(theirs))
	return nil
}

func (b bench) measureMemory(ctx context.Context, command string) (kib int, err error) {
	err = b.redis.FlushAll(ctx).Err()
	if err != nil {
		return 0, err
	}
	_, err = output(b.command(ctx, b.python, "theirs.py", strconv.Itoa(memoryJobs)))
	if err != nil {
		return 0, err
	}
	cmd := b.command(ctx, b.python, "-m", "celery", "--app=large", command, "--concurrency=3")
	err = cmd.Start()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()) }()
	draining, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	_, err = b.awaitLength(draining, "celery", 0)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", cmd, err)
	}
	return treePSS(strconv.Itoa(cmd.Process.Pid))
}

// treePSS adds up the proportional set sizes of a process and its descendants, so a shared page counts once.
func treePSS(pid string) (kib int, err error) {
	rollup, err := os.ReadFile("/proc/" + pid + "/smaps_rollup")
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(rollup), "\nPss:")
	_, err = fmt.Sscan(value, &kib)
	if err != nil {
		return 0, fmt.Errorf("read the PSS of process %s: %w", pid, err)
	}
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children")
	if len(lists) == 0 {
		return 0, errors.New("this kernel does not list the children of a process")
	}
	for _, list := range lists {
		children, err := os.ReadFile(list)
		if err != nil {
			return 0, err
		}
		for child := range strings.FieldsSeq(string(children)) {
			more, err := treePSS(child)
			if err != nil {
				return 0, err
			}
			kib += more
		}
	}
	return kib, nil
}
