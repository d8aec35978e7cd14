package main

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
)

const sampleTests = `package a
import ("os"; "testing"; "time")
func TestDouble(t *testing.T) {
	t.Run("three", func(t *testing.T) { if double(3) != 6 { t.Error("not six") } })
	t.Run("four", func(t *testing.T) { if double(4) != 8 { t.Error("not eight") } })
}
func TestBroken(t *testing.T) { t.Fail() }
func TestEndless(t *testing.T) { time.Sleep(time.Hour) }
func TestKilled(t *testing.T) { self, _ := os.FindProcess(os.Getpid()); self.Kill(); time.Sleep(time.Hour) }`

// sampleRunner returns a runner for a small module.
func sampleRunner(t *testing.T) *runner {
	testenv.NotShort(t)
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{
		"go.mod":    {Data: []byte("module sample\n")},
		"a.go":      {Data: []byte("package a\nconst factor = 2\nfunc double(n int) (result int) { result = n * factor; return }\n")},
		"a_test.go": {Data: []byte(sampleTests)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return &runner{root: root, dir: t.TempDir()}
}

func TestRunnerDistinguishesCaughtMutantsFromSurvivors(t *testing.T) {
	r := sampleRunner(t)
	wants := map[mutant]error{
		{bug: "in a function", old: "n * factor", new: "n + factor", test: "TestDouble"}:        nil,
		{bug: "in a constant", old: "= 2", new: "= 3", test: "TestDouble"}:                      nil,
		{bug: "equivalent", old: "n * factor", new: "n + n", test: "TestDouble"}:                errSurvived,
		{bug: "unknown test", old: "n * factor", new: "0", test: "TestDoubl"}:                   errSurvived,
		{bug: "failing test", old: "n * factor", new: "1", test: "TestBroken"}:                  errNoVerdict,
		{bug: "text at once", old: "n * factor", new: "0", test: "TestDouble", says: "not six"}: nil,
		{bug: "text later", old: "n * factor", new: "0", test: "TestDouble", says: "not eight"}: nil,
		{bug: "other text", old: "n * factor", new: "8", test: "TestDouble", says: "not eight"}: errOtherFailure,
	}
	var edits []edit
	var wantErrs []error
	for m, want := range wants {
		m.file = "a.go"
		m.pkg = "."
		e, err := newEdit(r.root, m)
		if err != nil {
			t.Fatal(err)
		}
		edits = append(edits, e)
		wantErrs = append(wantErrs, want)
	}
	r.switched = switchedSources(edits)
	for i, e := range edits {
		_, err := r.try(e, true)
		if !errors.Is(err, wantErrs[i]) {
			t.Errorf("%s: got %v, want %v", e.bug, err, wantErrs[i])
		}
	}
}

func TestRunnerTellsTimeoutsAndKillsFromFailures(t *testing.T) {
	r := sampleRunner(t)
	built, err := r.build(".", nil)
	if err != nil {
		t.Fatal(err)
	}
	run := func(test string, limit time.Duration) outcome {
		return r.test(edit{mutant: mutant{test: test}}, testRun{binary: built, limit: limit})
	}
	got := run("TestEndless", 10*time.Millisecond)
	// The name of a function in a stack must not pass for the text that a mutant requires.
	if got.ending != timedOut || strings.Contains(got.output, "goroutine") {
		t.Errorf("an endless test %s", got)
	}
	got = run("TestKilled", time.Minute)
	if got.ending != aborted {
		t.Errorf("a killed test %s", got)
	}
}
