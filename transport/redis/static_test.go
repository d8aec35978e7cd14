package redis

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
)

// driverSources returns the driver's non-test Go files.
func driverSources(t *testing.T) map[string]string {
	t.Helper()
	notTest := func(name string) bool { return !strings.HasSuffix(name, "_test.go") }
	sources := read(t, "*.go", notTest)
	maps.Copy(sources, read(t, "internal/*/*.go", notTest))
	return sources
}

func read(t *testing.T, pattern string, want func(string) bool) map[string]string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, f := range files {
		if want(f) {
			text, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			out[f] = string(text)
		}
	}
	if len(out) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	return out
}

// A key built inside a script could be in another hash slot.
func TestScriptsTakeEveryKeyFromKEYS(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`(?:redis\.p?call|try)\('([A-Z]+)', ([^,)]+)`)
	key := regexp.MustCompile(`^(KEYS\[.+|unpack\(KEYS|keyed\.\w+|leases|members|recovered|crashes|ready|processing|sequence|delay|wakeup|dead|lock|erasures)$`)
	for file, source := range read(t, "internal/script/*.lua", func(string) bool { return true }) {
		for _, m := range call.FindAllStringSubmatch(source, -1) {
			if !key.MatchString(m[2]) {
				t.Errorf("%s: %s on %s, which is not a declared key", file, m[1], m[2])
			}
		}
	}
}

func TestAllKeysOfAQueueAreInOneSlot(t *testing.T) {
	t.Parallel()
	k := newKeys(core.Binding{Queue: "a.b-c_d", Priority: core.PriorityLevels}, Options{}.withDefaults())
	for _, name := range append(k.Groups.After(k.Lists...), k.Delay, k.Dead, k.Members, k.Leases, k.Recovered, k.Crashes, k.Wakeup, k.Processing+"x{y}", k.Sequence+"x") {
		open, end := strings.Index(name, "{"), strings.Index(name, "}")
		if open < 0 || name[open:end+1] != "{a.b-c_d}" {
			t.Errorf("%s has another hash tag", name)
		}
	}
}
