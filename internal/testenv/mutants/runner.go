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

var errSurvived = errors.New("the test passes with the mutant, is skipped or does not exist")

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

// try returns nil if the mutant's test passes without it and fails with it. The full tier
// runs only if the default tier, which has fewer broker variants, misses the mutant.
func (r *runner) try(e edit) error {
	clean, err := once(r, e.pkg, func() (binary, error) { return r.build(e.pkg, r.switched) })
	mutated := clean
	if err == nil && e.branch == "" {
		mutated, err = r.build(e.pkg, map[string]string{e.path: e.mutate(e.source)})
	}
	if err != nil {
		return err
	}
	for _, tier := range []string{"CONSUMER_TEST_FULL=0", "CONSUMER_TEST_FULL=1"} {
		usual, err := once(r, e.pkg+" "+e.test+" "+tier, func() (time.Duration, error) {
			start := time.Now()
			err := r.test(clean, e, 5*time.Minute, tier)
			return time.Since(start), err
		})
		if err != nil {
			return fmt.Errorf("the test fails without the mutant: %w", err)
		}
		// A mutant that makes the test hang is caught too.
		err = r.test(mutated, e, 3*usual+15*time.Second, tier, switchVariable+"="+e.bug)
		if _, failed := errors.AsType[*exec.ExitError](err); failed {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return errSurvived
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

func (r *runner) test(b binary, e edit, timeout time.Duration, env ...string) error {
	cmd := exec.Command(b.path, "-test.failfast", "-test.timeout="+timeout.String(), "-test.run="+anchored(e.test))
	cmd.Dir = filepath.Join(r.root, e.pkg)
	cmd.Env = append(os.Environ(), env...)
	// Programs that the test builds get the switched sources too. Those of any other mutant would be
	// built within its time limit, and a timeout counts as caught.
	if e.branch != "" {
		cmd.Env = append(cmd.Env, "CONSUMER_MUTANT_OVERLAY="+b.overlay)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// anchored makes each element of a test's path match as a whole.
func anchored(pattern string) string {
	return "^(" + strings.ReplaceAll(pattern, "/", ")$/^(") + ")$"
}
