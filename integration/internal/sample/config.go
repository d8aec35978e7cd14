package sample

import (
	"testing"

	"github.com/goccy/go-yaml"
)

// Merge merges the sections of a YAML sample into a config, as the guide tells its reader to.
func Merge(t testing.TB, file, sample string) string {
	t.Helper()
	var base, addition map[string]any
	if err := yaml.Unmarshal([]byte(file), &base); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(sample), &addition); err != nil {
		t.Fatalf("%v in\n%s", err, sample)
	}
	mergeSections(base, addition)
	merged, err := yaml.Marshal(base)
	if err != nil {
		t.Fatal(err)
	}
	return string(merged)
}

func mergeSections(base, addition map[string]any) {
	for key, value := range addition {
		existing, exists := base[key].(map[string]any)
		section, isSection := value.(map[string]any)
		if exists && isSection {
			mergeSections(existing, section)
		} else {
			base[key] = value
		}
	}
}
