package app

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/shellword"
)

const (
	// appConfigTimeout limits the command of --app-config, which has to load the application.
	appConfigTimeout = time.Minute
	maxAppOutput     = 2000
)

// ReadAppConfig runs the command of --app-config in dir, and returns the last line of its output that starts
// a JSON object. The application may print other lines while it loads. The result is nil without that flag.
func (p *Program) ReadAppConfig(dir string) ([]byte, error) {
	if p.AppConfig == "" {
		return nil, nil
	}
	if p.AppConfig == fromParent {
		return p.readParentConfig()
	}
	var command []string
	err := json.Unmarshal([]byte(p.AppConfig), &command)
	if err != nil || len(command) == 0 {
		return nil, UsageErrorf(`--app-config must be a command as a JSON list, such as ["./print-config"]`)
	}
	ctx, cancel := context.WithTimeout(p.Halt, appConfigTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = p.Process.Env
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	stdout, err := cmd.Output()

	var settings []byte
	lines := strings.Split(string(stdout), "\n")
	for _, line := range lines {
		if isJSONObject(line) {
			settings = []byte(line)
		}
	}
	if err == nil && settings != nil {
		return settings, nil
	}
	problem := "it printed no JSON object"
	if err != nil {
		problem = err.Error()
	}
	// The settings hold secrets, so they stay out of the error.
	output := strings.Join(slices.DeleteFunc(lines, isJSONObject), " ") + " " + stderr.String()
	output = errtext.Cut(strings.Join(strings.Fields(output), " "), maxAppOutput)
	return nil, &ExitError{ExitConfig, fmt.Errorf("read the application's config: %s: %s", problem, output)}
}

func isJSONObject(line string) bool { return strings.HasPrefix(line, "{") }

// Invocation returns the start of a shell command that has the same application.
func (p *Program) Invocation() string {
	line := p.Opts.Name
	for _, url := range p.URLs {
		if mask.URL(url) == url {
			line += " --url=" + shellword.Quote(url)
		} else { // It may have a secret.
			line += " --url=URL"
		}
	}
	if p.AppConfig != "" && p.AppConfig != fromParent {
		line += " --app-config=" + shellword.Quote(p.AppConfig)
	}
	return line
}
