package config_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/all"
)

// environment holds the variables that a test's file can expand.
type environment map[string]string

func (e environment) lookup(name string) (string, bool) {
	value, ok := e[name]
	return value, ok
}

// loadWith writes text to a file and loads it. By default it has the built-in transports and no variables.
func loadWith(t *testing.T, text string, opts config.Options) (*config.Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "consumer.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if opts.Transports == nil {
		opts.Transports = all.Transports()
	}
	if opts.LookupEnv == nil {
		opts.LookupEnv = environment{}.lookup
	}
	return config.Load(path, opts)
}

func loadFile(t *testing.T, text string, env environment) (*config.Config, error) {
	t.Helper()
	return loadWith(t, text, config.Options{LookupEnv: env.lookup})
}

func mustLoad(t *testing.T, text string, env environment) *config.Config {
	t.Helper()
	c, err := loadFile(t, text, env)
	if err != nil {
		t.Fatalf("load: %v", err)
	}
	return c
}

// errorLines are the errors as "line: text".
func errorLines(t *testing.T, err error) []string {
	t.Helper()
	errs, ok := errors.AsType[config.Errors](err)
	if !ok {
		t.Fatalf("got %v, want config.Errors", err)
	}
	return linesOf(errs)
}

// linesOf returns each error without the file's path.
func linesOf(errs config.Errors) []string {
	lines := make([]string, len(errs))
	for i, e := range errs {
		lines[i] = strings.TrimPrefix(e.Error(), filepath.Dir(e.File)+"/consumer.yaml:")
	}
	return lines
}

// onURL is oneProcess on the transport at address.
func onURL(address string, keys ...string) string {
	return strings.Replace(oneProcess(keys...), "redis://127.0.0.1", address, 1)
}
