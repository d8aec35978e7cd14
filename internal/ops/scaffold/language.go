package scaffold

import (
	"bytes"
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
	// copySource is the path by which the scripts load the copy of the library, if they name one.
	copySource    string
	findInstalled func(dir string, opts Options) *installation
}

// Languages lists the languages other than Go.
func Languages() []Language {
	return []Language{
		{"php", "PHP", "php", ".php", "php", "goconsumer/autoload.php", findComposerPackage},
		{"python", "Python", "python3", ".py", "python/goconsumer", "", findPythonPackage},
		{"node", "Node", "node", ".mjs", "node", "./goconsumer/index.js", findNodePackage},
	}
}

// libraryDir holds a project's copy of the library, so that it needs no package registry.
const libraryDir = "goconsumer"

// files returns the worker, a script that publishes a job, and the library unless it is installed.
func (l *Language) files(installed *installation) ([]file, error) {
	var files []file
	if installed == nil {
		library, err := fs.Sub(sdk.Files, l.library)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: libraryDir + "/", tree: library})
	}
	for _, name := range []string{"worker" + l.Extension, "publish" + l.Extension} {
		content := template(path.Join(l.Name, name)).content
		if installed != nil {
			content = bytes.Replace(content, []byte(l.copySource), []byte(installed.source), 1)
		}
		files = append(files, file{name: name, content: content})
	}
	return files, nil
}
