package compat

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	formats "github.com/goconsumer/consumer/format/all"
	"github.com/goconsumer/consumer/integration/compat/internal/breaks"
	"github.com/goconsumer/consumer/integration/internal/sample"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

func TestConfigsStillLoad(t *testing.T) {
	t.Parallel()
	files := initConfigs(t)
	for _, file := range glob(t, "consumer.yaml", "examples/*/consumer.yaml", "integration/example/consumer.yaml", "contrib/kubernetes/consumer.yaml") {
		files[file] = read(t, releaseDir(t), file)
	}
	for key, text := range yamlSamples(t) {
		if !isWorkflow(text) {
			files[key] = wholeConfig(t, text)
		}
	}
	causes := map[string]string{}
	for key, text := range files {
		causes[key] = ""
		options := config.Options{Transports: all.Transports(), Formats: formats.Formats(), LookupEnv: lookUpVariable}
		// That example brings its own transport, whose keys this loader does not know.
		options.Partial = strings.HasPrefix(key, "examples/nats/")
		if _, err := config.Parse("consumer.yaml", []byte(text), options); err != nil {
			causes[key] = fmt.Sprint("it does not load: ", err)
		}
	}
	wantOnlyListedBreaks(t, breaks.Config, causes)
}

// lookUpVariable has the variables that the release's configs give no default.
func lookUpVariable(name string) (string, bool) {
	if strings.HasSuffix(name, "_TOKEN") {
		return "a-long-random-secret-for-" + name, true
	}
	value, isSet := map[string]string{
		"DATABASE_URL": "postgres://db/shop", "DB_PASSWORD": "secret",
		"BROKER_URL": "redis://broker", "STORE_URL": "redis://store",
		"SR_KEY": "key", "SR_SECRET": "secret",
	}[name]
	return value, isSet
}

// yamlSamples returns the samples by page and line.
func yamlSamples(t *testing.T) map[string]string {
	samples := map[string]string{}
	for _, page := range markdownPages(t) {
		for _, block := range sample.Blocks(read(t, releaseDir(t), page), "yaml") {
			samples[fmt.Sprintf("%s:%d", page, block.Line)] = block.Text
		}
	}
	return samples
}

// project is the config that the release's samples add to. It has few keys, because a break of one would break all samples.
const project = `
transports:
  redis: {url: "redis://localhost"}
  broker: {url: "redis://localhost/1"}
  rabbit: {url: "amqp://localhost"}
  kafka: {url: "kafka://localhost"}
processes:
  orders: {transport: redis, queue: orders}
state: {transport: redis}
tracking: {transport: redis}
`

// sections holds the lines above a sample that starts inside a section, by the sample's first key.
var sections = map[string]string{
	"retry": "processes:\n orders:\n",
	"amqp":  "processes:\n orders:\n  transport: rabbit\n",
	"kafka": "processes:\n orders:\n  transport: kafka\n",
}

var (
	firstKey = regexp.MustCompile(`^( *)(\w*)`)
	lineHead = regexp.MustCompile(`(?m)^`)
)

// wholeConfig merges a sample into the project. A process that the sample only adds keys to gets a transport and a queue.
func wholeConfig(t *testing.T, text string) string {
	start := firstKey.FindStringSubmatch(text)
	indent, key := start[1], start[2]
	if above := sections[key]; above != "" {
		text = above + lineHead.ReplaceAllString(strings.ReplaceAll("\n"+text, "\n"+indent, "\n"), "  ")
	}
	var addition struct{ Processes map[string]any }
	testenv.Must(t, yaml.Unmarshal([]byte(text), &addition))
	file := project
	for name := range addition.Processes {
		file = sample.Merge(t, file, fmt.Sprintf("processes: {%s: {transport: redis, queue: %[1]s}}", name))
	}
	return sample.Merge(t, file, text)
}
