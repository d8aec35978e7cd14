package config_test

import "testing"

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
