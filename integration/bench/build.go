package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// The rows of buildFamily name directories in programs/CONTENDER.
const buildWorker, buildShop = "worker", "shop"

// buildFamily compares the same programs, written with this library and with river.
func buildFamily() family {
	const ours = "consumer"
	names := []string{riverName, ours}
	return family{
		name:  "build",
		start: func(context.Context) (broker, error) { return noServer{}, nil },
		probe: func(context.Context, string) (probe, error) { return noServer{}, nil },
		limit: riverName,
		contenders: []contender{
			{name: riverName, about: "riverqueue/river, with riverui in the shop"},
			{name: ours, about: "the defaults on PostgreSQL, with package admin in the shop"},
		},
		rows: []row{{trial{Row: buildWorker, Kind: "build"}, names}, {trial{Row: buildShop, Kind: "build"}, names}},
		summary: []headline{
			{label: "smallest worker: binary, MB", row: buildWorker, value: "binary_mb"},
			{label: "smallest worker: CPU to rebuild after an edit, s", row: buildWorker, value: "cpu_s"},
			{label: "shop: binary, MB", row: buildShop, value: "binary_mb"},
			{label: "shop: CPU to rebuild after an edit, s", row: buildShop, value: "cpu_s"},
		},
	}
}

// noServer is the broker and the probe of a family that needs neither.
type noServer struct{}

func (noServer) prepare(context.Context, trial) (string, error) { return "", nil }
func (noServer) stop() error                                    { return nil }
func (noServer) usage(context.Context) (usage, error)           { return usage{}, nil }
func (noServer) close() error                                   { return nil }

func (noServer) versions(context.Context) (map[string]string, error) {
	return moduleVersions("github.com/riverqueue/river", "github.com/jackc/pgx/v5", "github.com/redis/go-redis/v9"), nil
}

// rebuild builds a program, edits the file with its handlers, and measures the next build.
func rebuild(ctx context.Context, _ environment, t trial, c contender) (_ values, err error) {
	dir, err := os.MkdirTemp("", "bench-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	program := "./" + filepath.Join("programs", c.name, t.Row)
	binary := filepath.Join(dir, "program")
	if _, err := goBuild(ctx, "-o", binary, program); err != nil {
		return nil, err
	}
	handlers := map[string]string{buildWorker: "main.go", buildShop: "jobs/jobs.go"}[t.Row]
	overlay, err := editInOverlay(dir, filepath.Join(program, handlers))
	if err != nil {
		return nil, err
	}
	cpu, err := goBuild(ctx, "-overlay", overlay, "-o", binary, program)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(binary)
	if err != nil {
		return nil, err
	}
	return values{"cpu_s": cpu.Seconds(), "binary_mb": float64(info.Size()) / 1e6}, nil
}

// goBuild returns the CPU time of the go command and its tools.
func goBuild(ctx context.Context, args ...string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"build"}, args...)...)
	if printed, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("go build: %w: %s", err, printed)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// editInOverlay returns a file for go build -overlay. It gives source a line that no cached build has seen.
func editInOverlay(dir, source string) (overlay string, err error) {
	text, err := os.ReadFile(source)
	if err != nil {
		return "", err
	}
	edited := filepath.Join(dir, "edited.go")
	text = fmt.Appendf(text, "func init() { log.Println(%q) }\n", time.Now())
	if err := os.WriteFile(edited, text, 0o600); err != nil {
		return "", err
	}
	replacement, err := json.Marshal(map[string]any{"Replace": map[string]string{source: edited}})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, replacement, 0o600)
}
