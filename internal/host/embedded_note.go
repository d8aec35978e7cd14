package host

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/goconsumer/consumer/processes"
)

// embeddedNote is the content of a temporary file. It tells other programs with the same config
// file that a host has replaced one of its brokers, and so does not see the jobs that they publish.
type embeddedNote struct {
	PID int    `json:"pid"`
	URL string `json:"url"`
}

// notePath returns the file for a transport, or false if the config has no file.
func (s *Settings) notePath(transport string) (string, bool) {
	config, err := filepath.Abs(s.Config().Path)
	if err == nil {
		config, err = filepath.EvalSymlinks(config)
	}
	sum := sha256.Sum256([]byte(config + "\x00" + transport))
	name := fmt.Sprintf("consumer-embedded-%d-%x", os.Getuid(), sum[:12])
	return filepath.Join(os.TempDir(), name), err == nil && s.Config().Path != ""
}

// noteEmbedded writes the note and returns a function that removes it. It ignores errors,
// because the note only leads to a warning.
func (c *Connections) noteEmbedded(endpoint processes.Endpoint, url string) (remove func()) {
	path, ok := c.notePath(endpoint.Name)
	if !ok {
		return func() {}
	}
	note := embeddedNote{PID: os.Getpid(), URL: url}
	// A host that was killed may have left its note.
	_ = os.Remove(path)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_ = json.NewEncoder(file).Encode(note)
		_ = file.Close()
	}
	return func() {
		if readNote(path) == note { // a later host may have replaced it
			_ = os.Remove(path)
		}
	}
}

// warnIfEmbeddedElsewhere logs if a running host uses an embedded broker in place of the endpoint.
func (c *Connections) warnIfEmbeddedElsewhere(endpoint processes.Endpoint) {
	path, ok := c.notePath(endpoint.Name)
	if !ok {
		return
	}
	note := readNote(path)
	if note.PID <= 0 || note.URL == endpoint.URL || !isRunning(note.PID) {
		return
	}
	c.Logger().Warn("embedded.bypassed", "transport", endpoint.Name, "pid", note.PID,
		"detail", "a host runs this config with --embedded, and does not use the broker that this command does",
		"fix", "to reach that host, set the transport's url to "+note.URL)
}

// readNote returns the zero value if there is no valid note.
func readNote(path string) (note embeddedNote) {
	text, _ := os.ReadFile(path)
	_ = json.Unmarshal(text, &note)
	return note
}

func isRunning(pid int) bool {
	process, err := os.FindProcess(pid) // fails only on Windows
	if err != nil {
		return false
	}
	if runtime.GOOS != "windows" {
		err = process.Signal(syscall.Signal(0))
	}
	return errors.Join(err, process.Release()) == nil
}
