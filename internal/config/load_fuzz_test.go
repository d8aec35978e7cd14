package config_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/all"
)

// FuzzLoad checks that Load returns either a config or errors with line numbers.
func FuzzLoad(f *testing.F) {
	for _, seed := range []string{fullFile, threeBrokers, oneProcess(), "", "a: [", "? {}: b", "processes: &a {<<: *a}", "- 1\n- 2", "processes: {p: }", "\xff", "a: !!binary x", "%YAML 1.1\n---\n"} {
		f.Add(seed)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		path := filepath.Join(dir, "consumer.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(path, config.Options{Transports: all.Transports(), LookupEnv: environment{}.lookup})
		errs, _ := errors.AsType[config.Errors](err)
		if (c == nil) == (len(errs) == 0) {
			t.Fatalf("config %v, errors %v", c, err)
		}
		for _, e := range errs {
			if e.Line < 1 || e.Text == "" {
				t.Errorf("error without a line or text: %+v", e)
			}
		}
		if c != nil {
			c.Select(nil)
		}
	})
}
