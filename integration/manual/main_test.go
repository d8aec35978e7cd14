// Package manual_test follows the README and the shipped files as a new user would, and embeds the
// client and the worker in other programs (embedding_*).
package manual_test

import (
	"os"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

const root = "../../"

func TestMain(m *testing.M) { e2e.Main(m) }

// read returns a file of the repository.
func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(root + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
