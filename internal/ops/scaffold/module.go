package scaffold

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const (
	modulePath = "github.com/goconsumer/consumer"
	newModule  = "module worker"
)

// moduleFiles returns go.mod and go.sum, or nothing if dir is inside a module already.
func moduleFiles(dir string, opts Options) ([]file, error) {
	if moduleRoot(dir) != "" {
		return nil, nil
	}
	if opts.Checkout != "" {
		return linkedModule(opts.Checkout, opts)
	}
	_, source, _, _ := runtime.Caller(0)
	binary, _ := os.Executable()
	// With go run -trimpath, only the working directory leads to the clone.
	working, _ := os.Getwd()
	for _, path := range []string{source, binary, working} {
		// A path with @v is in the module cache, where go mod tidy finds the release.
		if root := moduleRoot(path); root != "" && filepath.IsAbs(path) && !strings.Contains(root, "@v") {
			if files, err := linkedModule(root, opts); err == nil {
				return files, nil
			}
		}
	}
	return []file{{name: "go.mod", content: []byte(newModule + "\n\ngo 1.27.0\n")}}, nil
}

// linkedModule points to a clone and takes over its requirements, so that the new
// module builds without go mod tidy.
func linkedModule(checkout string, opts Options) ([]file, error) {
	checkout, err := filepath.Abs(checkout)
	if err != nil {
		return nil, err
	}
	mod, modErr := os.ReadFile(filepath.Join(checkout, "go.mod"))
	sum, sumErr := os.ReadFile(filepath.Join(checkout, "go.sum"))
	first, requirements, _ := bytes.Cut(mod, []byte("\n"))
	if modErr != nil || sumErr != nil || string(bytes.TrimSpace(first)) != "module "+modulePath {
		return nil, fmt.Errorf("%s is not a clone of %s", checkout, modulePath)
	}
	if opts.Broker != nil {
		requirements = neededRequirements(requirements)
	}
	mod = fmt.Appendf(nil, "%s\n%s\nrequire %s v0.0.0\n\nreplace %[3]s => %q\n", newModule, requirements, modulePath, checkout)
	return []file{{name: "go.mod", content: mod}, {name: "go.sum", content: sum}}, nil
}

// requirement matches a module and its version in a go.mod.
var requirement = regexp.MustCompile(`(?m)^(?:require|\t) ?(\S+) (v\S+)`)

// neededRequirements leaves out the modules that only consumer's own tests or MySQL need.
func neededRequirements(all []byte) []byte {
	needed := strings.Fields(string(template("modules.txt").content))
	goVersion, _, _ := bytes.Cut(all, []byte("require"))
	text := fmt.Appendf(nil, "%srequire (\n", goVersion)
	for _, match := range requirement.FindAllSubmatch(all, -1) {
		if slices.Contains(needed, string(match[1])) {
			text = fmt.Appendf(text, "\t%s %s // indirect\n", match[1], match[2])
		}
	}
	return append(text, ")\n"...)
}

// moduleRoot returns the nearest directory at or above path that has a go.mod, or "".
func moduleRoot(path string) string {
	path, _ = filepath.Abs(path)
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil {
			return path
		}
	}
	return ""
}
