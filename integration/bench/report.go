package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// report is a whole run: what it ran on and every sample.
type report struct {
	Machine machine       `json:"machine"`
	Options reportOptions `json:"options"`
	Samples []sample      `json:"samples"`
}

type reportOptions struct {
	Broker      string  `json:"broker"`
	Repetitions int     `json:"repetitions"`
	Scale       float64 `json:"scale"`
	Rows        string  `json:"rows,omitempty"`
	Who         string  `json:"who,omitempty"`
}

// machine is what the numbers depend on.
type machine struct {
	At          time.Time         `json:"at"`
	CPU         string            `json:"cpu"`
	CPUs        int               `json:"cpus"`
	OS          string            `json:"os"`
	LoadAtStart string            `json:"load_at_start"`
	LoadAtEnd   string            `json:"load_at_end"`
	Versions    map[string]string `json:"versions"`
}

func describeMachine(ctx context.Context, b broker) (machine, error) {
	versions, err := b.versions(ctx)
	if err != nil {
		return machine{}, err
	}
	versions["go"] = strings.TrimPrefix(runtime.Version(), "go")
	return machine{
		At: time.Now().UTC().Truncate(time.Second), CPU: cpuModel(), CPUs: runtime.NumCPU(),
		OS:          strings.TrimSpace(runtime.GOOS + " " + kernelVersion()),
		LoadAtStart: loadAverage(),
		Versions:    versions,
	}, nil
}

// moduleVersions gives the versions of modules that this program was built with, by
// the last word of their path that is a name.
func moduleVersions(paths ...string) map[string]string {
	versions := map[string]string{}
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return versions
	}
	for _, dep := range build.Deps {
		if slices.Contains(paths, dep.Path) {
			name := path.Base(dep.Path)
			if major := strings.TrimLeft(name, "v0123456789"); major == "" {
				name = path.Base(path.Dir(dep.Path))
			}
			versions[name] = dep.Version
		}
	}
	return versions
}

func cpuModel() string {
	text, _ := os.ReadFile("/proc/cpuinfo") // absent on other systems
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return runtime.GOARCH
}

// kernelVersion leaves out the vendor suffix.
func kernelVersion() string {
	version, _, _ := strings.Cut(firstLine("/proc/sys/kernel/osrelease"), "-")
	return version
}

func loadAverage() string {
	fields := strings.Fields(firstLine("/proc/loadavg"))
	return strings.Join(fields[:min(3, len(fields))], " ")
}

func firstLine(path string) string {
	text, _ := os.ReadFile(path) // absent on other systems
	line, _, _ := strings.Cut(string(text), "\n")
	return line
}

func readReport(file string) (*report, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var r report
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	return &r, nil
}

func (r *report) write(file string) error {
	text, err := json.MarshalIndent(r, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

// series is a value's samples in the order of repetitions.
func (r *report) series(row, contender, value string) []float64 {
	var out []float64
	for _, s := range r.Samples {
		if s.Row == row && s.Contender == contender {
			if v, ok := s.Values[value]; ok {
				out = append(out, v)
			}
		}
	}
	return out
}

// ratios divides two series repetition by repetition.
func ratios(series, by []float64) []float64 {
	out := make([]float64, min(len(series), len(by)))
	for i := range out {
		out[i] = series[i] / by[i]
	}
	return out
}

// median is NaN of nothing.
func median(series []float64) float64 {
	if len(series) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(series))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}
