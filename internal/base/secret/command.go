package secret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/textfile"
	"github.com/goconsumer/consumer/internal/base/workdir"
)

const (
	maxOutput = 64 << 10
	// commandReuse lets the connections that one operation opens share a run of a command.
	commandReuse = 10 * time.Second
)

// FromCommand returns what parse makes of a command's output. Its failures count among those of owner.
func FromCommand(owner *Credentials, name string, command []string, parse func(string) (string, error)) *Source[string] {
	return &Source[string]{owner: owner, name: name, reuse: commandReuse, read: func(ctx context.Context) (string, error) {
		text, err := run(ctx, command)
		if err != nil {
			return "", fmt.Errorf("run %s: %w", command[0], err)
		}
		return parse(text)
	}}
}

// run discards the standard error, where a script that traces itself prints the secret.
func run(ctx context.Context, command []string) (string, error) {
	var printed output
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout = &printed
	cmd.WaitDelay = time.Second
	cancelWithChildren(cmd)
	if err := workdir.Start(cmd); err != nil {
		return "", err
	}
	if err := cmd.Wait(); err != nil {
		return "", err
	}
	if len(printed) > maxOutput {
		return "", errors.New("the output is larger than 64 KiB")
	}
	text, err := io.ReadAll(textfile.NewReader(bytes.NewReader(printed)))
	return string(text), err
}

// output keeps one byte more than maxOutput and discards the rest.
type output []byte

func (o *output) Write(p []byte) (int, error) {
	*o = append(*o, p[:min(len(p), maxOutput+1-len(*o))]...)
	return len(p), nil
}

// parsePassword ignores blank lines. Spaces in the line of the password belong to it.
func parsePassword(text string) (string, error) {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\r' || r == '\n' })
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
	if len(lines) != 1 || strings.Contains(lines[0], "\x00") {
		return "", errors.New("the output must be one line with the password")
	}
	return lines[0], nil
}
