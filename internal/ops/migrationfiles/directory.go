package migrationfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// timestampLayout is the default of both tools.
const timestampLayout = "20060102150405"

// migrationName also matches the Go migrations of goose.
var migrationName = regexp.MustCompile(`^(\d+)_.*\.(sql|go)$`)

// directory is what the files in one tell.
type directory struct {
	format string
	// last is the highest version, and digits its length with leading zeros. Both are 0 without migrations.
	last   uint64
	digits int
	// steps and schema are those of the files that Write has added.
	steps  []string
	schema string
}

// readDirectory treats a missing one as empty.
func readDirectory(path string) (dir directory, _ error) {
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return dir, err
	}
	for _, entry := range entries {
		match := migrationName.FindStringSubmatch(entry.Name())
		if match == nil || entry.IsDir() {
			continue
		}
		version, err := strconv.ParseUint(match[1], 10, 63)
		if err != nil {
			return dir, fmt.Errorf("read the version of %s: %w", entry.Name(), err)
		}
		if version >= dir.last {
			dir.last = version
			dir.digits = len(match[1])
		}
		text, err := os.ReadFile(filepath.Join(path, entry.Name())) //nolint:gosec // the user has named the directory
		if err != nil {
			return dir, err
		}
		dir.note(entry.Name(), string(text))
	}
	return dir, nil
}

func (d *directory) note(name, text string) {
	switch {
	case strings.Contains(text, "+goose") || strings.Contains(text, "pressly/goose"):
		d.format = Goose
	case strings.HasSuffix(name, ".up.sql"):
		d.format = GolangMigrate
	}
	for line := range strings.Lines(text) {
		if steps, found := strings.CutPrefix(line, stepsLabel); found {
			d.steps = append(d.steps, strings.Fields(steps)...)
		}
		if quoted, found := strings.CutPrefix(line, schemaLabel); found {
			d.schema, _ = strconv.Unquote(strings.TrimSpace(quoted)) // filesOf has quoted it.
		}
	}
}

// nextVersions returns n versions after the last, in its style. Timestamps end before the present if they can, so
// that the application's next migration comes after them.
func (d directory) nextVersions(n int, o Options) (versions []string) {
	lastTime, err := time.Parse(timestampLayout, strconv.FormatUint(d.last, 10))
	if err == nil {
		start := o.Now.UTC().Add(-time.Duration(n) * time.Second)
		if start.Before(lastTime.Add(time.Second)) {
			start = lastTime.Add(time.Second)
		}
		for i := range n {
			versions = append(versions, start.Add(time.Duration(i)*time.Second).Format(timestampLayout))
		}
		return versions
	}
	digits := d.digits
	if digits == 0 {
		digits = map[string]int{Goose: 5, GolangMigrate: 6}[o.Format] // as in their own sequences
	}
	for version := d.last + 1; len(versions) < n; version++ {
		versions = append(versions, fmt.Sprintf("%0*d", digits, version))
	}
	return versions
}
