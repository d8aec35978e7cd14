package scaffold

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestWriteNeverOverwritesOrShadows(t *testing.T) {
	dir := t.TempDir()
	existing := []string{"consumer.yaml", "docker-compose.yml", "main.go", "go.mod"}
	for _, name := range existing {
		os.WriteFile(filepath.Join(dir, name), []byte("mine"), 0o600)
	}
	result, err := Write(dir, Options{Go: true})
	if err != nil || !slices.Equal(result.Kept, existing[:3]) || !slices.Equal(result.Created, []string{"handler.go", "handler_test.go"}) {
		t.Errorf("got %+v, %v", result, err)
	}
	for _, name := range existing {
		if content, _ := os.ReadFile(filepath.Join(dir, name)); string(content) != "mine" {
			t.Errorf("%s was changed to %q", name, content)
		}
	}
}

func TestAWrongCheckoutWritesNothing(t *testing.T) {
	dir := t.TempDir()
	_, err := Write(dir, Options{Go: true, Checkout: t.TempDir()})
	if files, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "is not a clone") || len(files) > 0 {
		t.Errorf("error %v, files %v", err, files)
	}
}

func TestAnExistingLibraryIsKeptWhole(t *testing.T) {
	dir := t.TempDir()
	os.Mkdir(filepath.Join(dir, libraryDir), 0o700)
	result, err := Write(dir, Options{Language: &Languages()[0]})
	if added, _ := os.ReadDir(filepath.Join(dir, libraryDir)); err != nil || len(added) > 0 || !slices.Equal(result.Kept, []string{"goconsumer/"}) {
		t.Errorf("got %+v, %v; added %v", result, err, added)
	}
}
