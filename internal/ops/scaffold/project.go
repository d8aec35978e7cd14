package scaffold

import (
	"bytes"
	"cmp"
	"path/filepath"
	"regexp"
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
	Broker   Broker
	Language *Language
	// Namespace names the queue, the Kafka group and the prefixes of the stores. It differs between
	// projects and from the application's own name, so that they can all share a server.
	Namespace string
	// Retry is the retry policy in YAML.
	Retry string
}

func newProject(dir string, opts Options) project {
	return project{
		Broker:    opts.broker(),
		Language:  opts.Language,
		Namespace: namespace(dir),
		Retry:     config.RecommendedRetryYAML(config.RecommendedRetry()),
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

// Disabled returns the YAML line that turns off the process of a broker that was not chosen.
func (p project) Disabled(broker string) string {
	if broker == p.Broker.Name {
		return ""
	}
	return "\n    enabled: false"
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
