package scaffold

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// installation is a library that a package manager has installed. A project that has one gets no copy,
// which would hide it, and whose errors would be of other classes than the application's.
type installation struct {
	// source replaces Language.copySource in the scripts.
	source string
	// activation is the shell command that puts the installation into PATH, if it needs one.
	activation string
}

// installation returns nil if the project in dir needs a copy of the library.
func (o Options) installation(dir string) *installation {
	if o.Language == nil || o.Language.workerLoadsCopy(dir) {
		return nil
	}
	return o.Language.findInstalled(dir, o)
}

// workerLoadsCopy is true when a user has deleted the copy in order to get a newer one.
func (l *Language) workerLoadsCopy(dir string) bool {
	worker, _ := os.ReadFile(filepath.Join(dir, "worker"+l.Extension)) // A missing worker loads nothing.
	return l.copySource != "" && bytes.Contains(worker, []byte(l.copySource))
}

func findComposerPackage(dir string, _ Options) *installation {
	root := rootWith(dir, "vendor/goconsumer/consumer")
	if root == "" {
		return nil
	}
	return &installation{source: path.Join(root, "vendor/autoload.php")}
}

func findNodePackage(dir string, _ Options) *installation {
	root := rootWith(dir, "node_modules/goconsumer")
	if root == "" {
		return nil
	}
	return &installation{source: "goconsumer", activation: `PATH="$PWD/` + path.Join(root, "node_modules/.bin") + `:$PATH"`}
}

// findPythonPackage looks in the active virtual environment, or else in the one that has this program.
func findPythonPackage(_ string, opts Options) *installation {
	prefix := opts.VirtualEnv
	if prefix == "" {
		program, _ := os.Executable()
		prefix = filepath.Dir(filepath.Dir(program))
	}
	has := func(pattern string) bool {
		matches, _ := fs.Glob(os.DirFS(prefix), pattern) // The patterns are constants.
		return len(matches) > 0
	}
	if !slices.ContainsFunc([]string{"lib/python*/*-packages/goconsumer", "Lib/site-packages/goconsumer"}, has) {
		return nil
	}
	if !has("pyvenv.cfg") || !has("bin/activate") {
		return &installation{}
	}
	return &installation{activation: ". " + shellPath(filepath.Join(prefix, "bin/activate"))}
}

// rootWith returns the relative path of the nearest directory at or above dir that has an entry, or "".
func rootWith(dir, entry string) string {
	dir, _ = filepath.Abs(dir)
	for relative := "."; ; relative = path.Join(relative, "..") {
		_, err := os.Stat(filepath.Join(dir, entry))
		if err == nil {
			return relative
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
		dir = filepath.Dir(dir)
	}
}
