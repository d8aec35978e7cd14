// Package scaffold writes the files of a new project for the init command.
package scaffold

import (
	"crypto/rand"
	"embed"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

//go:generate cp ../../../compose.yaml files/
//go:generate bash modules.sh
//go:generate go run ./rootconfig ../../../consumer.yaml

//go:embed files
var templates embed.FS

const configTemplate = "consumer.yaml.txt"

// Options select what Write creates.
type Options struct {
	Go       bool      // add a Go program
	Language *Language // add a worker in another language, and a config that runs it
	// Broker is the project's only broker. Without one, the project runs on Redis, and is prepared for the others.
	Broker *Broker
	// Checkout is a clone of consumer for go.mod to point to. The default is the clone
	// that this program was built from, or else the one that it runs in.
	Checkout string
	// Listen is the value of CONSUMER_LISTEN, which the config prefers to its own admin address.
	Listen string
	// VirtualEnv is the value of VIRTUAL_ENV, the directory of Python's active virtual environment.
	VirtualEnv string
}

func (o Options) broker() Broker {
	if o.Broker == nil {
		return Brokers()[0]
	}
	return *o.Broker
}

// Result lists file names.
type Result struct {
	Created []string
	Kept    []string // they existed and were left alone
}

type file struct {
	name    string
	content []byte
	aliases []string // existing files that the new one would shadow
	// If tree is set, the file is a directory with this content.
	tree fs.FS
}

// Write creates the files that dir lacks. It never changes an existing one.
func Write(dir string, opts Options) (Result, error) {
	project := newProject(dir, opts)
	// Many projects are in a directory named app or worker.
	project.Namespace += "-" + strings.ToLower(rand.Text()[:4])
	files := []file{
		project.render(configTemplate, "consumer.yml"),
		project.compose(),
	}
	if opts.Go {
		module, err := moduleFiles(dir, opts)
		if err != nil {
			return Result{}, err
		}
		files = append(files, project.render("main.go.txt"), project.render("handler.go.txt"), template("handler_test.go.txt"))
		files = append(files, module...)
	}
	if opts.Language != nil {
		scripts, err := opts.Language.files(opts.installation(dir))
		if err != nil {
			return Result{}, err
		}
		files = append(files, scripts...)
	}
	var result Result
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return result, err
	}
	for _, f := range files {
		name, err := f.create(dir)
		switch {
		case errors.Is(err, fs.ErrExist):
			result.Kept = append(result.Kept, name)
		case err != nil:
			return result, err
		default:
			result.Created = append(result.Created, name)
		}
	}
	return result, nil
}

func template(name string, aliases ...string) file {
	content, err := templates.ReadFile("files/" + name)
	if err != nil {
		panic(err) // the names are constants
	}
	return file{name: strings.TrimSuffix(name, ".txt"), content: content, aliases: aliases}
}

// create returns the name of the new file, or that of an existing one with fs.ErrExist.
func (f file) create(dir string) (string, error) {
	for _, alias := range f.aliases {
		if _, err := os.Lstat(filepath.Join(dir, alias)); err == nil {
			return alias, fs.ErrExist
		}
	}
	if f.tree != nil { // an existing directory gains no files, which would mix two versions
		if err := os.Mkdir(filepath.Join(dir, f.name), 0o755); err != nil {
			return f.name, err
		}
		return f.name, os.CopyFS(filepath.Join(dir, f.name), f.tree)
	}
	out, err := os.OpenFile(filepath.Join(dir, f.name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return f.name, err
	}
	_, err = out.Write(f.content)
	return f.name, errors.Join(err, out.Close())
}
