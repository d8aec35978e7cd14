package testserver

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// SharedVariable names the directory in which withservers describes the servers that it
// runs for all test processes.
const SharedVariable = "CONSUMER_TEST_SERVERS"

// RunID keeps the names that this process uses on a shared server apart from those of others.
var RunID = strings.ToLower(rand.Text()[:6])

// WriteShared stores the description of a running server in dir.
func WriteShared(dir, name string, description any) error {
	text, err := json.Marshal(description)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name+".json"), text, 0o600)
}

// ReadShared loads the description of the named shared server and reports whether there is one.
// A test run that asks for an image of that server does not use the shared one.
func ReadShared(name string, description any) (bool, error) {
	dir := os.Getenv(SharedVariable)
	if dir == "" || ImageOf(name) != "" {
		return false, nil
	}
	text, err := os.ReadFile(filepath.Join(dir, name+".json"))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, json.Unmarshal(text, description)
}
