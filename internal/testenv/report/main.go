// Command report reads what go test -json prints, of one run or several, and passes on
// what failed. At the end it prints how many tests passed on each server, by the version
// Command report reads the output of one or more runs of go test -json and prints the failures. It
// ends with the test counts per server version (see testserver.TellVersion) and the reasons for
// skips. It exits with 1 if a test failed.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

func main() {
	r := newReport()
	err := r.read(os.Stdin, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	r.write(os.Stdout)
	if err != nil || r.failed {
		os.Exit(1)
	}
}

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// test is one test or subtest.
type test struct {
	name    string // includes the parents, separated by /
	output  strings.Builder
	servers []string // versions that it logged
	result  string   // pass, skip or fail; "" = unfinished
	// parent marks a test with subtests. Only those are counted.
	parent bool
}

type report struct {
	// tests is keyed by package, run and name.
	tests  map[string]*test
	runs   map[string]int // runs so far, by package
	failed bool
}

func newReport() *report { return &report{tests: map[string]*test{}, runs: map[string]int{}} }

var serverLine = regexp.MustCompile(`server: (\w+ \d\S*)`)

// read consumes events, and prints failures and package results as they arrive.
func (r *report) read(in io.Reader, out io.Writer) error {
	lines := bufio.NewReader(in)
	for {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		var e event
		if json.Unmarshal(line, &e) != nil { // compiler output that is not an event
			fmt.Fprintf(out, "%s", line)
			continue
		}
		r.handle(e, out)
	}
}

func (r *report) handle(e event, out io.Writer) {
	if e.Action == "start" {
		r.runs[e.Package]++
	}
	if e.Test == "" {
		// The package's result, and its output outside of tests, such as leaked goroutines.
		if e.Output != "PASS\n" && !strings.HasSuffix(e.Output, "[no test files]\n") {
			fmt.Fprint(out, e.Output)
		}
		if e.Action == "fail" || e.Action == "build-fail" {
			r.failed = true
			r.writeUnfinished(e.Package, out)
		}
		return
	}
	t := r.test(e.Package, e.Test)
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") { // RUN, PAUSE, CONT
			t.output.WriteString(e.Output)
		}
		if found := serverLine.FindStringSubmatch(e.Output); found != nil && !slices.Contains(t.servers, found[1]) {
			t.servers = append(t.servers, found[1])
		}
	case "pass", "skip", "fail":
		t.result = e.Action
		if e.Action == "fail" {
			fmt.Fprint(out, t.output.String())
		}
	}
}

// writeUnfinished prints the output of the tests that a panic or timeout cut short.
func (r *report) writeUnfinished(pkg string, out io.Writer) {
	for key, t := range r.tests {
		if t.result == "" && strings.HasPrefix(key, pkg+":") {
			fmt.Fprint(out, t.output.String())
		}
	}
}

func (r *report) test(pkg, name string) *test {
	key := fmt.Sprintf("%s:%d %s", pkg, r.runs[pkg], name)
	if r.tests[key] == nil {
		r.tests[key] = &test{name: name}
		if i := strings.LastIndex(name, "/"); i > 0 {
			r.test(pkg, name[:i]).parent = true
		}
	}
	return r.tests[key]
}

// serversOf returns the servers that a test or its nearest ancestor logged.
func (r *report) serversOf(key string) []string {
	for {
		if t := r.tests[key]; t != nil && len(t.servers) > 0 {
			return t.servers
		}
		i := strings.LastIndex(key, "/")
		if i < strings.Index(key, " ") { // the remaining slashes are in the package path
			return nil
		}
		key = key[:i]
	}
}
