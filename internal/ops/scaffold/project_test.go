package scaffold

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
)

func TestTheRootConfigIsTheTemplate(t *testing.T) {
	shipped, err := os.ReadFile("../../../consumer.yaml")
	if err != nil || string(shipped) != string(RootConfig()) {
		t.Errorf("consumer.yaml differs from the template: run go generate ./internal/ops/scaffold (error %v)", err)
	}
}

func TestAnyDirectoryGivesANameThatEveryBrokerTakes(t *testing.T) {
	for dir, want := range map[string]string{
		"/srv/shop/":                   "consumer-shop",
		"../My Shop.v2":                "consumer-my-shop-v2",
		".":                            "consumer-scaffold",
		"/":                            "consumer-jobs",
		"商店":                           "consumer-jobs",
		strings.Repeat("a", 39) + "_b": "consumer-" + strings.Repeat("a", 39),
	} {
		if got := namespace(dir); got != want {
			t.Errorf("%s gives %s, want %s", dir, got, want)
		}
	}
}

func TestTheStepsQuoteTheDirectoryAndNameKeptFiles(t *testing.T) {
	steps := NextSteps("consumer", "Bob's shop", Options{Go: true}, Result{Created: []string{"main.go"}})
	for _, want := range []string{`  cd 'Bob'\''s shop'`, "  go mod tidy", "go mod edit -replace", "a process named job-redis", "a running redis"} {
		if !strings.Contains(steps, want) {
			t.Errorf("the steps lack %q:\n%s", want, steps)
		}
	}
	if strings.Contains(steps, "docker compose") {
		t.Errorf("the steps start a service that the kept compose file may lack:\n%s", steps)
	}
}

func TestProjectsInDirectoriesOfOneNameGetDifferentQueues(t *testing.T) {
	queues := map[string]bool{}
	for range 3 {
		dir := filepath.Join(t.TempDir(), "app")
		if _, err := Write(dir, Options{}); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(dir, "consumer.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		queues[regexp.MustCompile(`queue: consumer-app-\w+`).FindString(string(text))] = true
	}
	if len(queues) < 2 || queues[""] {
		t.Errorf("the queues are %v", queues)
	}
}

func TestAProjectForOneBrokerHasOnlyThatBrokerAndItsStores(t *testing.T) {
	checkout, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	transports := map[string]string{"redis": "redis", "postgres": "postgres", "amqp": "redis rabbit", "kafka": "redis kafka"}
	services := map[string]string{"redis": "redis", "postgres": "postgres", "amqp": "redis rabbitmq", "kafka": "redis kafka"}
	for _, broker := range Brokers() {
		dir := t.TempDir()
		if _, err := Write(dir, Options{Go: true, Broker: &broker, Checkout: checkout}); err != nil {
			t.Fatal(err)
		}
		read := func(name string) string {
			text, _ := os.ReadFile(filepath.Join(dir, name))
			return string(text)
		}
		for file, want := range map[string]string{"consumer.yaml": transports[broker.Name] + " " + broker.Process(), "compose.yaml": services[broker.Name]} {
			var entries []string
			for _, match := range regexp.MustCompile(`(?m)^  ([a-z-]+):$`).FindAllStringSubmatch(read(file), -1) {
				entries = append(entries, match[1])
			}
			if got := strings.Join(entries, " "); got != want {
				t.Errorf("%s: %s has %s, want %s", broker.Name, file, got, want)
			}
		}
		surplus := regexp.MustCompile(`enabled: false|mysql|testcontainers`).FindString(read("consumer.yaml") + read("main.go") + read("go.mod"))
		if surplus != "" || !strings.Contains(read("go.mod"), "jackc/pgx") {
			t.Errorf("%s: the project has %q, and this go.mod:\n%s", broker.Name, surplus, read("go.mod"))
		}
		if !config.IsNameFromInit(broker.Process()) {
			t.Errorf("NewClient does not know the name %s", broker.Process())
		}
	}
}
