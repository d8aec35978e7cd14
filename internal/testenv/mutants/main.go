// Command mutants runs the mutation tests: each mutant is a small edit of one source file
// that the test named beside it must catch.
//
//	go run ./internal/testenv/mutants [-run REGEXP] [-parallel N] [-v]
//
// Edits are compiled in with -overlay, so the working tree is never changed. Mutants of the
// transports need their brokers, which make mutants provides.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/testenv"
)

// mutant is a source edit that a test must detect.
type mutant struct {
	bug  string // short, unique description
	file string // relative to the module root
	old  string // must occur exactly once in file
	new  string
	pkg  string // package of the test that must fail
	test string // test name or go test -run pattern
	says string // optional text that the output of the failing test must contain
}

func allMutants() []mutant {
	return slices.Concat(engineMutants(), runnerMutants(), envelopeMutants(), memoryMutants(), redisMutants(), amqpMutants(), amqpDelayMutants(), kafkaMutants(), kafkaShareMutants(), postgresMutants(), processMutants(), deadLetterMutants(), combinationMutants(), guaranteeMutants(), ruleMutants(), featureMutants(), workflowMutants(), keyMutants(), checkpointMutants(), outageMutants(), costMutants())
}

func main() {
	pattern := flag.String("run", "", "only mutants whose description or file matches this regular expression")
	parallel := flag.Int("parallel", 6, "how many mutants to run at once")
	verbose := flag.Bool("v", false, "print the output of the tests that catch a mutant")
	flag.Parse()
	chosen, err := regexp.Compile(*pattern)
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants: -run:", err)
		os.Exit(2)
	}
	all := slices.DeleteFunc(allMutants(), func(m mutant) bool {
		matches := chosen.MatchString(m.bug) || chosen.MatchString(m.file)
		return !m.selected() || !matches
	})
	if err := run(all, max(*parallel, 1), *verbose); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

// selected reports whether the mutant's test belongs to a selected transport, or to none.
func (m mutant) selected() bool {
	path, ok := strings.CutPrefix(m.pkg, "./transport/")
	transport, _, _ := strings.Cut(path, "/")
	return !ok || testenv.Selected(transport)
}

// run tries every mutant and prints a line for each.
func run(all []mutant, parallel int, verbose bool) error {
	root, err := moduleRoot()
	if err != nil {
		return err
	}
	edits := make([]edit, len(all))
	for i, m := range all {
		edits[i], err = newEdit(root, m)
		if err != nil {
			return fmt.Errorf("%s: %w", m.bug, err)
		}
	}
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	r := &runner{root: root, dir: dir, switched: switchedSources(edits)}
	s := &schedule{try: r.try, parallel: parallel, verbose: verbose, out: os.Stdout}
	return s.run(edits)
}

func moduleRoot() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}
