//go:build unix

package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

// shellCommand returns a command as a JSON list.
func shellCommand(script string) string {
	command, _ := json.Marshal([]string{"/bin/sh", "-c", script})
	return string(command)
}

func TestAppConfigComesFromACommand(t *testing.T) {
	t.Parallel()
	const settings = `echo '{"transports":{"app":{"url":"redis://:hush@127.0.0.1:1"}},"defaults":{"transport":"app"}}'`
	for name, c := range map[string]struct {
		command, want string
		code          int
	}{
		"among other output": {shellCommand("echo Deprecated; " + settings + "; echo bye"), "ok, 1 process", 0},
		"that fails":         {shellCommand(settings + "; echo no database >&2; exit 3"), "exit status 3: no database", 78},
		"without settings":   {shellCommand("echo hello"), "it printed no JSON object: hello", 78},
		"that is no list":    {"php artisan", "must be a command as a JSON list", 2},
	} {
		got := execute(t, "processes: {mail: {queue: mail}}", "--app-config="+c.command, "config", "check")
		output := got.stdout + got.stderr
		if got.code != c.code || !strings.Contains(output, c.want) || strings.Contains(output, "hush") {
			t.Errorf("a command %s: exit code %d: %s", name, got.code, output)
		}
	}
}

func TestTheCommandsThatStatusAdvisesHaveTheApplication(t *testing.T) {
	t.Parallel()
	command := shellCommand(`echo '{"transports":{"app":{"url":"redis://127.0.0.1:1"}},"defaults":{"transport":"app"}}'`)
	got := execute(t, "processes: {mail: {queue: mail}}", "--app-config="+command, "status")
	if !strings.Contains(got.stdout, `run: consumer --app-config='["/bin/sh","-c","echo '\''{`) {
		t.Errorf("status prints %s%s", got.stdout, got.stderr)
	}
}

func TestWorkerPausesItsProcessAndAsksForAReload(t *testing.T) {
	t.Parallel()
	for message, logged := range map[string]string{
		`"pause":["play"]`: `"paused":true`,
		`"host":"reload"`:  "config.reloaded",
		`"host":"stop"`:    "host.stop",
	} {
		script := `echo '{"consumerProtocol":3}' >&4; echo '{"consumerProtocol":3,` + message + `}' >&4; read -r _ <&3`
		config := strings.Replace(embeddedProcess, "{log: {}}", "{worker: {count: 1, command: "+shellCommand(script)+"}}", 1)
		runUntil(t, cli.Options{}, config, nil, logged)
	}
}
