package compat

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

var isRecording = flag.Bool("record", false, "replace testdata by the config files that the release's init command writes")

var initFlags = []string{"--transport=redis", "--transport=postgres", "--transport=amqp", "--transport=kafka", "--php", "--python", "--node"}

// initFile keeps what the command has written, so that the tests need not build the release.
func initFile(flag string) string { return filepath.Join("testdata", release, "init"+flag+".yaml") }

// initConfigs returns the files that the release's init command writes.
func initConfigs(t *testing.T) map[string]string {
	testenv.NotShort(t)
	if *isRecording {
		recordInitConfigs(t)
	}
	files := map[string]string{}
	for _, flag := range initFlags {
		content, err := os.ReadFile(initFile(flag))
		if errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("%s is missing: run this test with -record", initFile(flag))
		}
		testenv.Must(t, err)
		files["init"+flag] = string(content)
	}
	return files
}

func recordInitConfigs(t *testing.T) {
	program := filepath.Join(t.TempDir(), "consumer")
	goCommand(t, releaseDir(t), "build", "-buildvcs=false", "-ldflags=-w", "-o", program, "./cmd/consumer")
	testenv.Must(t, os.RemoveAll("testdata"))
	for _, flag := range initFlags {
		dir := filepath.Join(t.TempDir(), "shop")
		output, err := exec.CommandContext(t.Context(), program, "init", flag, dir).CombinedOutput()
		if err != nil {
			t.Fatalf("init %s: %v\n%s", flag, err, output)
		}
		write(t, read(t, dir, "consumer.yaml"), initFile(flag))
	}
}
