package scaffold

import (
	"bytes"
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	texttemplate "text/template"

	"github.com/goconsumer/consumer/internal/config"
)

// maxNameLength keeps Kafka's topic names, which hold the namespace twice, within their limit.
const maxNameLength = 40

// separators are the characters that some broker refuses in a name or gives a meaning to.
var separators = regexp.MustCompile(`[^a-z0-9]+`)

// project holds the values that the templates use.
type project struct {
	Broker Broker
	// HasAll means that the user has chosen no broker. The project then has disabled processes for RabbitMQ and Kafka.
	HasAll   bool
	Language *Language
	// Namespace names the queue, the Kafka group and the prefixes of the stores. It differs between
	// projects and from the application's own name, so that they can all share a server.
	Namespace string
}

func newProject(dir string, opts Options) project {
	return project{
		Broker:    opts.broker(),
		HasAll:    opts.Broker == nil,
		Language:  opts.Language,
		Namespace: namespace(dir),
	}
}

// namespace derives a name that is valid on every broker from a project's directory.
func namespace(dir string) string {
	absolute, _ := filepath.Abs(dir) // An empty path leads to the default name.
	name := strings.ToLower(filepath.Base(absolute))
	name = separators.ReplaceAllString(name, "-")
	name = strings.Trim(name[:min(len(name), maxNameLength)], "-")
	return config.ProjectPrefix + cmp.Or(name, "jobs")
}

// Runs reports whether the config has a process on a broker.
func (p project) Runs(broker string) bool {
	return broker == p.Broker.Name || (p.HasAll && broker != "postgres")
}

// Has reports whether the config has a transport for a service of compose.yaml.
func (p project) Has(service string) bool {
	return slices.Contains(p.Broker.Services, service) || (p.HasAll && service != "postgres")
}

// Disabled returns the YAML line that turns off a process other than the default one.
func (p project) Disabled() string {
	if p.HasAll {
		return "\n    enabled: false"
	}
	return ""
}

// Another returns the YAML line of a transport that the config lacks.
func (p project) Another() string {
	if p.Has("rabbitmq") {
		return `postgres: {url: "postgres://consumer:consumer@127.0.0.1:5432/consumer?search_path=` + p.Schema() + `"}`
	}
	return `rabbit: {url: "amqp://guest:guest@127.0.0.1:5672/"}`
}

// Schema is Namespace as a name that needs no quotes in SQL.
func (p project) Schema() string { return strings.ReplaceAll(p.Namespace, "-", "_") }

// compose returns compose.yaml with the services that the project needs. Blank lines separate the services.
func (p project) compose() file {
	f := template("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
	if p.HasAll {
		return f
	}
	_, all, _ := strings.Cut(strings.TrimSpace(string(f.content)), "\nservices:\n")
	services := slices.DeleteFunc(strings.Split(all, "\n\n"), func(service string) bool {
		name, _, _ := strings.Cut(strings.TrimSpace(service), ":")
		return !p.Has(name)
	})
	f.content = []byte("# Development servers on their usual ports: docker compose up --wait\nservices:\n" + strings.Join(services, "\n\n") + "\n")
	return f
}

// render is template with the project's values filled in.
func (p project) render(name string, aliases ...string) file {
	f := template(name, aliases...)
	parsed := texttemplate.Must(texttemplate.New(name).Parse(string(f.content)))
	var content bytes.Buffer
	if err := parsed.Execute(&content, p); err != nil {
		panic(err) // The templates are constants.
	}
	f.content = content.Bytes()
	return f
}

// RootConfig returns the consumer.yaml in the root of this repository. It is that of plain init,
// with a fixed name.
func RootConfig() []byte {
	return newProject("demo", Options{}).render(configTemplate).content
}
