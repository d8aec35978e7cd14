package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// bullMQInstaller is relative to this directory.
const bullMQInstaller = "../../scripts/bullmq.sh"

func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run %s: %w", program, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// node runs Node.js in the directory of BullMQ, which it installs if needed.
func node(ctx context.Context, args ...string) (string, error) {
	dir, err := output(ctx, "", bullMQInstaller)
	if err != nil {
		return "", err
	}
	return output(ctx, dir, "node", args...)
}

// timeBullMQ runs bullmq/flows.mjs, which times itself.
func timeBullMQ(ctx context.Context, addr string, t trial) (time.Duration, error) {
	out, err := node(ctx, "flows.mjs", addr, t.Shape, strconv.Itoa(t.steps()), strconv.Itoa(t.warmUpSteps()), strconv.Itoa(t.Concurrency))
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(out + "ms")
}

// redisWithBullMQ is a Redis whose versions include those of Node.js and BullMQ.
type redisWithBullMQ struct{ broker }

func startRedisWithBullMQ(ctx context.Context) (broker, error) {
	server, err := startRedis(ctx)
	return redisWithBullMQ{server}, err
}

func (s redisWithBullMQ) versions(ctx context.Context) (map[string]string, error) {
	versions, err := s.broker.versions(ctx)
	if err != nil {
		return nil, err
	}
	out, err := node(ctx, "--print", `process.versions.node + " " + require("./package.json").dependencies.bullmq`)
	versions["node"], versions["bullmq"], _ = strings.Cut(out, " ")
	return versions, err
}
