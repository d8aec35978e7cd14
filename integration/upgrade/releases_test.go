package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Each release is named for what it was the first to store.
const (
	firstRelease     = "aac609e"  // envelopes, Redis keys, queues, topics, commit metadata and dead letters
	storesRelease    = "8ab7b53"  // records, shared state and the outbox
	workflowsRelease = "32e2c20"  // workflows, the fleet, history, run-time schedules and flow control
	postgresRelease  = "426c474"  // PostgreSQL's queues and stores, breakers and the audit trail
	keysRelease      = "c0732c3"  // version 2 of those stores, keyed queues, checkpoints, signals, notifications and NestJS
	heldRelease      = "37db119"  // held jobs, incidents and Redis workflow format 3
	addressesRelease = "69fe5c6"  // addresses, subscribers' records and silences
	manifestRelease  = "d5e742b"  // manifests
	typesRelease     = "8a2ca18b" // keys by type, Kafka's state topic and retention mark, requests, key limits and shared errors
)

// releases has the oldest first.
var releases = []string{
	firstRelease, storesRelease, workflowsRelease, postgresRelease, keysRelease, heldRelease, addressesRelease, manifestRelease, typesRelease,
}

// lastRelease is the only one that runs beside the current build.
var lastRelease = releases[len(releases)-1]

// since returns a release and all later ones.
func since(release string) []string { return releases[slices.Index(releases, release):] }

// andRecent takes the first release that has stored a scenario, and those that have stored it differently.
// It adds typesRelease and the later ones, so a new release gets a fixture of each scenario.
func andRecent(older ...string) []string { return slices.Concat(older, since(typesRelease)) }

const workerPackage = "./integration/worker"

// extracting serialises scripts/baseline.sh.
var extracting sync.Mutex

// builds holds the e2e.Binary of each output path.
var builds sync.Map

// sourceOf returns the directory with the files of a release.
func sourceOf(t *testing.T, release string) string {
	t.Helper()
	testenv.Full(t)
	extracting.Lock()
	printed, err := exec.Command("../../scripts/baseline.sh", release).Output()
	extracting.Unlock()
	if err != nil {
		testserver.Missing(t, "baseline", "scripts/baseline.sh needs a clone with full history: "+err.Error())
	}
	return strings.TrimSpace(string(printed))
}

// build compiles one of a release's main packages, or a file in testdata against that release, once.
func build(t *testing.T, release, source string) e2e.Binary {
	t.Helper()
	dir := sourceOf(t, release)
	if strings.HasPrefix(source, "testdata/") {
		var err error
		source, err = filepath.Abs(source)
		testenv.Must(t, err)
	}
	path := filepath.Join(dir, "bin", strings.TrimSuffix(filepath.Base(source), ".go"))
	once, _ := builds.LoadOrStore(path, e2e.Binary(sync.OnceValues(func() (string, error) {
		output, err := exec.Command("go", "-C", dir, "build", "-buildvcs=false", "-trimpath", "-ldflags=-w", "-o", path, source).CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("build %s with release %s: %w: %s", source, release, err, output)
		}
		if *isRecording {
			return hideHostName(path)
		}
		return path, nil
	})))
	binary := once.(e2e.Binary)
	_, err := binary()
	testenv.Must(t, err)
	return binary
}

// hideHostName returns a script that runs a program with the host name "recorder". The machine's own name would end up
// in binary values of the fixtures, where it cannot be replaced.
func hideHostName(program string) (script string, _ error) {
	const text = `#!/bin/sh
exec unshare --map-root-user --uts sh -c 'hostname recorder && exec "$0" "$@"' "${0%.sh}" "$@"
`
	script = program + ".sh"
	return script, os.WriteFile(script, []byte(text), 0o700)
}
