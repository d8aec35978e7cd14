package config_test

import (
	"strings"
	"testing"
)

func TestProcessConcurrencyDefaultsToThatOfItsWorkers(t *testing.T) {
	t.Parallel()
	const handlers = `
handlers:
  "mail.*": {worker: {command: [node, w.js], count: 2, concurrency: 50}}
  "pdf.*": {worker: {command: [php, w.php], count: 32}}
`
	for setting, want := range map[string]int{"replicas: 1": 100, "concurrency: 8": 8, "types: [pdf.*]": 16} {
		c, err := parseText(oneProcess(setting) + handlers)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Processes[0].Concurrency; got != want {
			t.Errorf("%s: concurrency is %d, want %d", setting, got, want)
		}
	}
}

func TestOwnHandlersReplaceTheTopLevelOnes(t *testing.T) {
	t.Parallel()
	c, err := parseText(oneProcess("handlers: {'*': {worker: {command: [own], count: 1, concurrency: 30}}}") + `
  other: {transport: r, queue: other}
handlers:
  "*": {worker: {command: [shared], count: 1, concurrency: 50}}
  mail: {log: {}}
`)
	if err != nil {
		t.Fatal(err)
	}
	own := c.HandlersOf("p")
	if len(own) != 1 || own[0].Worker.Command[0] != "own" || c.Process("p").Concurrency != 30 {
		t.Errorf("p has the handlers %v and %d slots", own, c.Process("p").Concurrency)
	}
	if shared := c.HandlersOf("other"); len(shared) != 2 || c.Process("other").Concurrency != 50 {
		t.Errorf("other has the handlers %v and %d slots", shared, c.Process("other").Concurrency)
	}
}

func TestOrderNeedsProcessesThatShareThePool(t *testing.T) {
	t.Parallel()
	ordered := func(keys string) string { return "handlers: {'*': {worker: {command: [w], " + keys + "}}}" }
	for want, file := range map[string]string{
		`unknown process "pp"; did you mean "p"?`: oneProcess() + ordered("order: [pp]"),
		"names process p twice":                   oneProcess() + ordered("order: [p, p]"),
		"does not go with bulk":                   oneProcess() + ordered("order: [p], bulk: {size: 2}"),
		"has handlers of its own":                 oneProcess("handlers: {a: {log: {}}}") + ordered("order: [p]"),
		"leave out isolation: os":                 oneProcess() + "defaults: {isolation: os}\n" + ordered("order: [p]"),
		"move this entry to the top-level":        oneProcess(ordered("order: [p]")),
	} {
		_, err := parseText(file)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
