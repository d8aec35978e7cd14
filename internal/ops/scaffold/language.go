package scaffold

import (
	"io/fs"
	"path"

	"github.com/goconsumer/consumer/sdk"
)

// Language is a language with a library in sdk/.
type Language struct {
	// Name is the name of the language's flag, and of its directories in sdk/ and files/.
	Name      string
	Title     string
	Program   string // the interpreter
	Extension string
	library   string // the directory in sdk/ that scripts import
}

// Languages lists the languages other than Go.
func Languages() []Language {
	return []Language{
		{"php", "PHP", "php", ".php", "php"},
		{"python", "Python", "python3", ".py", "python/goconsumer"},
		{"node", "Node", "node", ".mjs", "node"},
	}
}

// libraryDir holds a project's copy of the library, so that it needs no package registry.
const libraryDir = "goconsumer"

// files returns the worker, a script that publishes a job, and the library.
func (l *Language) files() ([]file, error) {
	library, err := fs.Sub(sdk.Files, l.library)
	files := []file{{name: libraryDir + "/", tree: library}}
	for _, name := range []string{"worker" + l.Extension, "publish" + l.Extension} {
		files = append(files, file{name: name, content: template(path.Join(l.Name, name)).content})
	}
	return files, err
}
