package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// timeoutPanic starts the message with which a test binary ends at its time limit.
const timeoutPanic = "panic: test timed out after "

// runner builds test binaries and runs mutants on them. Safe for concurrent use.
type runner struct {
	root, dir string
	switched  map[string]string // see switchedSources
	building  sync.Mutex        // one build at a time leaves CPU for the running tests
	results   sync.Map          // see once
}

// binary is a test binary and the overlay from which it was built.
type binary struct{ path, overlay string }

// once returns the result of the first call of f with this key.
func once[T any](r *runner, key string, f func() (T, error)) (T, error) {
	first, _ := r.results.LoadOrStore(key, sync.OnceValues(f))
	return first.(func() (T, error))()
}

// try returns the run that has caught a mutant; see trial.judge. The full tier runs only if the
// default tier, which has fewer broker variants, misses the mutant.
func (r *runner) try(e edit, alone bool) (outcome, error) {
	clean, mutated, err := r.binaries(e)
	if err != nil {
		return outcome{}, err
	}
	var got outcome
	for _, tier := range []string{"CONSUMER_TEST_FULL=0", "CONSUMER_TEST_FULL=1"} {
		t := trial{says: e.says, alone: alone}
		t.clean = func(limit time.Duration) outcome {
			run := testRun{binary: clean, tier: tier, limit: limit}
			if alone {
				return r.test(e, run)
			}
			shared, _ := once(r, e.pkg+" "+e.test+" "+tier, func() (outcome, error) { return r.test(e, run), nil })
			return shared
		}
		t.mutated = func(limit time.Duration) outcome {
			return r.test(e, testRun{binary: mutated, tier: tier, limit: limit, active: e.bug})
		}
		got, err = t.judge()
		isMissed := errors.Is(err, errSurvived) || errors.Is(err, errOtherFailure)
		if !isMissed {
			break
		}
	}
	return got, err
}

// binaries returns the same binary twice if the mutant can be switched on at run time.
func (r *runner) binaries(e edit) (clean, mutated binary, err error) {
	clean, err = once(r, e.pkg, func() (binary, error) { return r.build(e.pkg, r.switched) })
	if err != nil || e.branch != "" {
		return clean, clean, err
	}
	mutated, err = once(r, "mutant "+e.bug, func() (binary, error) {
		return r.build(e.pkg, map[string]string{e.path: e.mutate(e.source)})
	})
	return clean, mutated, err
}

// build compiles a package's tests with some files replaced.
func (r *runner) build(pkg string, files map[string]string) (binary, error) {
	r.building.Lock()
	defer r.building.Unlock()
	dir, err := os.MkdirTemp(r.dir, "")
	if err != nil {
		return binary{}, err
	}
	overlay, err := writeOverlay(dir, files)
	if err != nil {
		return binary{}, err
	}
	path := filepath.Join(dir, "mutant.test")
	cmd := exec.Command("go", "-C", r.root, "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay="+overlay, "-o", path, pkg)
	if out, err := cmd.CombinedOutput(); err != nil {
		return binary{}, fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return binary{path: path, overlay: overlay}, nil
}

// testRun holds the settings of one run of a mutant's test.
type testRun struct {
	binary binary
	tier   string // an entry of the environment
	limit  time.Duration
	active string // the mutant to switch on, if any
}

func (r *runner) test(e edit, run testRun) outcome {
	cmd := exec.Command(run.binary.path, "-test.timeout="+run.limit.String(), "-test.run="+anchored(e.test))
	if e.says == "" { // otherwise a later subtest may print the text
		cmd.Args = append(cmd.Args, "-test.failfast")
	}
	cmd.Dir = filepath.Join(r.root, e.pkg)
	cmd.Env = append(os.Environ(), run.tier, switchVariable+"="+run.active)
	// Programs that the test builds get the switched sources too. Those of any other mutant would be
	// built within its time limit, which would look like a hang.
	if e.branch != "" {
		cmd.Env = append(cmd.Env, "CONSUMER_MUTANT_OVERLAY="+run.binary.overlay)
	}
	start := time.Now()
	printed, err := cmd.CombinedOutput()
	output, stacks, isTimeout := strings.Cut(string(printed), timeoutPanic)
	got := outcome{took: time.Since(start), output: output}
	switch {
	case err == nil:
		got.ending = passed
	case isTimeout:
		got.ending = timedOut
		got.stacks = timeoutPanic + stacks
	case cmd.ProcessState.ExitCode() > 0:
		got.ending = failed
	default:
		got.ending = aborted
		got.output += err.Error()
	}
	return got
}

// anchored makes each element of a test's path match as a whole.
func anchored(pattern string) string {
	return "^(" + strings.ReplaceAll(pattern, "/", ")$/^(") + ")$"
}
