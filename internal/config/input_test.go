package config_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/redis"
)

// oneProcess is a file with the process p, whose further keys start in line 7.
func oneProcess(keys ...string) string {
	return "transports:\n  r: {url: \"redis://127.0.0.1\"}\nprocesses:\n  p:\n    transport: r\n    queue: q\n    " + strings.Join(keys, "\n    ") + "\n"
}

func parseText(text string) (*config.Config, error) {
	env := map[string]string{"EMPTY": "", "SECRET": "hush"}
	return config.Parse("consumer.yaml", []byte(text), config.Options{
		Transports: all.Transports(),
		LookupEnv:  func(name string) (string, bool) { value, ok := env[name]; return value, ok },
	})
}

func TestCommonSpellingsAreAccepted(t *testing.T) {
	for name, test := range map[string]struct {
		file, key string
		want      any
	}{
		"Compose anchor":  {"x-common: &c {concurrency: 4}\n" + oneProcess("<<: *c"), "concurrency", 4},
		"GitLab anchor":   {".common: &c {concurrency: 4}\n" + oneProcess("<<: *c"), "concurrency", 4},
		"days":            {oneProcess("retry: {max_delay: 1d}"), "retry.max_delay", 24 * time.Hour},
		"Compose size":    {oneProcess("isolation: os", "memory_limit: 512M"), "memory_limit", 512 << 20},
		"Kubernetes size": {oneProcess("max_size: 2Mi"), "max_size", 2 << 20},
		"YAML 1.1 bool":   {oneProcess("log_success: yes"), "log_success", true},
		"grouped digits":  {oneProcess("max_defers: 10_000"), "max_defers", 10000},
		"capital word":    {oneProcess("retry: {type: Fixed}"), "retry.type", "fixed"},
		"unset default":   {oneProcess("default_job_type: a${EMPTY-x}${UNSET-y}"), "default_job_type", "ay"},
		"Helm separators": {"---\n# Source: chart\n" + oneProcess() + "---\n", "queue", "q"},
		"pasted URL":      {strings.Replace(oneProcess(), "redis://127.0.0.1", ` REDIS://127.0.0.1\n`, 1), "queue", "q"},
		"JSON":            {`{"$schema":"s.json","transports":{"r":{"url":"redis:\/\/h"}},"processes":{"p":{"transport":"r","queue":"q"}}}`, "queue", "q"},
	} {
		c, err := parseText(test.file)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := c.Process("p").Setting(test.key); got != test.want {
			t.Errorf("%s: %s = %v, want %v", name, test.key, got, test.want)
		}
	}
}

func TestAConfigAndTheFilesThatItNamesMayHaveAByteOrderMark(t *testing.T) {
	for name, saved := range map[string]encoding.Encoding{
		"UTF-8":     unicode.UTF8BOM,
		"UTF-16 LE": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16 BE": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		t.Run(name, func(t *testing.T) {
			save := func(text string) string {
				path := filepath.Join(t.TempDir(), "file")
				body, err := saved.NewEncoder().Bytes([]byte(text))
				testenv.Must(t, err)
				testenv.Must(t, os.WriteFile(path, body, 0o600))
				return path
			}
			opts := config.Options{Transports: all.Transports()}
			loaded, err := config.Load(save(oneProcess("default_job_type: file:"+save("订单\r\n"))), opts)
			testenv.Must(t, err)
			restored, err := config.Restore(loaded.Snapshot(), opts)
			testenv.Must(t, err)
			for _, c := range []*config.Config{loaded, restored} {
				if got := c.Process("p").DefaultJobType; got != "订单" {
					t.Errorf("the type is %q", got)
				}
			}
			_, err = config.Load(save(strings.Repeat("#", 1<<20)), opts)
			if !strings.Contains(fmt.Sprint(err), "limit of 1 MiB") {
				t.Errorf("a file that is too large before decoding gives %v", err)
			}
		})
	}
}

func TestErrorsQuoteTheValueAndSuggestTheFix(t *testing.T) {
	for file, want := range map[string]string{
		"admin:\n\tlisten: x":                                            "indented with a tab",
		"admin:\n  listen:\u00a0x":                                       "non-breaking",
		oneProcess("retry: {type: exponentail}"):                         `not "exponentail"; did you mean "exponential"?`,
		"// note\nadmin: {}":                                             "a comment must start with #",
		"admin: {listen: !env X}":                                        "tags are not supported",
		oneProcess("isolation: ${SECRET}"):                               `not "${SECRET}"`,
		oneProcess("default_job_type: ${EMPTY:?set it in .env}"):         `needs the environment variable EMPTY: set it in .env`,
		oneProcess() + `handlers: {a: {exec: {command: "php job.php"}}}`: `not "php job.php"; write ["php", "job.php"]`,
		oneProcess() + `handlers: {a: {exec: {command: "a | b"}}}`:       `write [sh, -c, "a | b"]`,
	} {
		if _, err := parseText(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestTooManySlotsIsAWarning(t *testing.T) {
	c, err := parseText(oneProcess("concurrency: 10000", "replicas: 256"))
	if err != nil {
		t.Fatal(err)
	}
	if errs, warnings := c.Select(nil); errs != nil || !strings.Contains(warnings.Error(), "replicas × concurrency is 256 × 10000") {
		t.Errorf("errors %v, warnings %v", errs, warnings)
	}
}

func TestEmbeddedErrorsNameTheReplacedBroker(t *testing.T) {
	file := strings.Replace(oneProcess("ordering: queue", "retry_order: relaxed"), "redis:", "amqp:", 1)
	c, err := config.Parse("consumer.yaml", []byte(file), config.Options{Transports: all.Transports(), Embedded: true})
	if err != nil {
		t.Fatal(err)
	}
	if errs, _ := c.Select(nil); !strings.Contains(errs.Error(), "embedded Redis replaces RabbitMQ") {
		t.Errorf("errors: %v", errs)
	}
}

// oversizedFiles are inputs that exceed a limit, with the text that names it.
func oversizedFiles() map[string]struct{ file, want string } {
	merges := "processes:\n  p0: &p0 {queue: q}\n"
	for i := 1; i < 12; i++ {
		merges += fmt.Sprintf("  p%d: &p%d {<<: [%s]}\n", i, i, strings.Repeat(fmt.Sprintf("*p%d, ", i-1), 9))
	}
	return map[string]struct{ file, want string }{
		"merge keys":    {merges, "limit of 200000 values"},
		"self merge":    {"processes: &a {<<: *a}", "limit of 32 levels"},
		"long alias":    {"x-a: &a " + strings.Repeat("a", 1<<19) + "\n" + oneProcess("types: ["+strings.Repeat("*a, ", 99)+"]"), "16 MiB"},
		"flow nesting":  {"a: " + strings.Repeat("[", 50_000) + strings.Repeat("]", 50_000), "limit of 32 levels"},
		"block nesting": {strings.Repeat("- ", 50_000), "limit of 32 levels"},
		"many tokens":   {strings.Repeat("[", 1<<20), "limit of 120000"},
		"many keys":     {strings.Repeat("a: 1\n", 50_000), "limit of 2000 entries"},
		"long key":      {strings.Repeat("k", 2000) + ": 1", "limit of 1024 bytes"},
		"long paths":    {strings.Repeat("{"+strings.Repeat("k", 1000)+": ", 30) + "[" + strings.Repeat("1,", 50_000), "paths exceed the limit"},
		"many errors":   {strings.Repeat("a: 1\n", 500), "limit of 200 errors"},
	}
}

func TestLimitsAreNamed(t *testing.T) {
	for name, test := range oversizedFiles() {
		if _, err := parseText(test.file); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %.200v, want %q", name, err, test.want)
		}
	}
	path := filepath.Join(t.TempDir(), "large.yaml")
	os.WriteFile(path, make([]byte, 1<<20+1), 0o600)
	if _, err := config.Load(path, config.Options{}); err == nil || !strings.Contains(err.Error(), "limit of 1 MiB") {
		t.Errorf("large file: %v", err)
	}
}

func BenchmarkRefusal(b *testing.B) {
	for name, test := range oversizedFiles() {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				parseText(test.file)
			}
		})
	}
}

func TestConsumerYMLIsFound(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"consumer.yml", "consumer.yaml"} { // .yaml wins if both exist
		os.WriteFile(name, nil, 0o600)
		if got := config.FindPath("", func(string) (string, bool) { return "", false }); got != name {
			t.Errorf("found %s, want %s", got, name)
		}
	}
}

func TestASnapshotOutlivesItsFilesAndVariables(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	os.WriteFile(secret, []byte("first\n"), 0o600)
	c, err := parseText(oneProcess("default_job_type: file:"+secret, "redis: {prefix: \"${SECRET}\"}"))
	if err != nil {
		t.Fatal(err)
	}
	os.Remove(secret)
	var snapshot config.Snapshot
	encoded, _ := json.Marshal(c.Snapshot())
	json.Unmarshal(encoded, &snapshot)
	restored, err := config.Restore(snapshot, config.Options{Transports: all.Transports()})
	if err != nil || !reflect.DeepEqual(restored.Process("p").Spec, c.Process("p").Spec) {
		t.Errorf("restored %+v, %v", restored, err)
	}
}

func TestAPartialProgramFailsOnlyOnTransportsThatItLacks(t *testing.T) {
	const file = `transports: {r: {url: "redis://h"}, k: {url: "kafka://h"}}
defaults: {kafka: {window: 5}}
processes:
  r: {transport: r, queue: q}
  k: {transport: k, queue: q, delay_tiers: [1s]}`
	opts := config.Options{Transports: transport.Set{redis.Transport()}, Partial: true}
	c, err := config.Parse("consumer.yaml", []byte(file), opts)
	if err != nil {
		t.Fatal(err)
	}
	if errs, _ := c.Select([]string{"r"}); errs != nil {
		t.Errorf("Redis process: %v", errs)
	}
	if errs, _ := c.Select([]string{"k"}); !strings.Contains(errs.Error(), `unknown scheme "kafka"`) {
		t.Errorf("Kafka process: %v", errs)
	}
	if _, err := config.Parse("consumer.yaml", []byte(file+"\n  typo: {transport: r, queue: q, concurency: 1}"), opts); err == nil {
		t.Error("a typo in a Redis process was accepted")
	}
}
