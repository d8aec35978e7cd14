// Package sourcewatch reports changes to an application's source files.
//
// It polls. File events need a descriptor per file on macOS, and do not cross the shared
// folders of containers and virtual machines, where much development happens.
package sourcewatch

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	interval = 200 * time.Millisecond
	// idleFactor limits the scans of a large tree to a tenth of one core.
	idleFactor = 9
)

// Only source files count. Workers write logs and data, which would reload them without end.
var sourceExtensions = []string{
	".php", ".py", ".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx", ".rb", ".pl", ".lua", ".sh", ".env",
}

// skippedDirectories hold dependencies, or code that Laravel and Symfony generate.
var skippedDirectories = []string{
	"node_modules", "vendor", "site-packages", "__pycache__", "storage/framework", "bootstrap/cache", "var/cache",
}

// version changes when a file is written.
type version struct{ modified, size int64 }

// snapshot holds the version of each file by its path.
type snapshot map[string]version

// Watcher watches files, and the source files below directories.
type Watcher struct {
	roots []string
	last  snapshot
}

// New notes the current state of the roots, which must exist.
func New(roots []string) (*Watcher, error) {
	for _, root := range roots {
		_, err := os.Stat(root)
		if err != nil {
			return nil, fmt.Errorf("watch files: %w", err)
		}
	}
	return &Watcher{roots: roots, last: scan(roots)}, nil
}

// Files returns the number of watched files.
func (w *Watcher) Files() int { return len(w.last) }

// Next returns the sorted paths of the files that were written, added or removed since the
// previous call or New. It waits for a scan without further changes, so that saving many files
// counts once. It returns nil when ctx ends.
func (w *Watcher) Next(ctx context.Context) []string {
	previous, pause := w.last, interval
	for wait.Sleep(ctx, pause) {
		start := time.Now()
		current := scan(w.roots)
		pause = max(interval, idleFactor*time.Since(start))

		changed := differences(w.last, current)
		settled := len(differences(previous, current)) == 0
		if settled && len(changed) > 0 {
			w.last = current
			return changed
		}
		previous = current
	}
	return nil
}

func differences(before, after snapshot) (paths []string) {
	for path, now := range after {
		if before[path] != now {
			paths = append(paths, path)
		}
	}
	for path := range before {
		if _, exists := after[path]; !exists {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// scan treats a file that it cannot read as absent. Editors replace files by removing them first.
func scan(roots []string) snapshot {
	files := snapshot{}
	for _, root := range roots {
		info, err := os.Stat(root)
		if err != nil {
			continue
		}
		if info.IsDir() {
			files.addDirectory(root)
		} else {
			files.addFile(filepath.Clean(root))
		}
	}
	return files
}

// addDirectory does not follow links to directories, which may form a cycle.
func (s snapshot) addDirectory(dir string) {
	entries, _ := os.ReadDir(dir) // those read before an error still count
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if isSkipped(entry, path) {
			continue
		}
		switch {
		case entry.IsDir():
			s.addDirectory(path)
		case slices.Contains(sourceExtensions, filepath.Ext(path)):
			s.addFile(path)
		}
	}
}

func (s snapshot) addFile(path string) {
	info, err := os.Stat(path)
	if err == nil && info.Mode().IsRegular() {
		s[path] = version{modified: info.ModTime().UnixNano(), size: info.Size()}
	}
}

func isSkipped(entry fs.DirEntry, path string) bool {
	if strings.HasPrefix(entry.Name(), ".") {
		return entry.IsDir() || entry.Name() != ".env"
	}
	rooted := "/" + filepath.ToSlash(path)
	return entry.IsDir() && slices.ContainsFunc(skippedDirectories, func(name string) bool {
		return strings.HasSuffix(rooted, "/"+name)
	})
}
