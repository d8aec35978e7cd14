package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// benchProgram is this benchmark at one commit.
type benchProgram struct{ source, path string }

func (p benchProgram) build(ctx context.Context) error {
	overlay, err := p.writeKafkaOverlay()
	if err != nil {
		return err
	}
	return p.run(ctx, "go", "build", "-buildvcs=false", "-overlay", overlay, "-o", p.path, ".")
}

// writeKafkaOverlay lets releases up to 0.6.0 start Kafka 4.4. They wait for a line from a class that has moved.
func (p benchProgram) writeKafkaOverlay() (overlay string, _ error) {
	file, err := filepath.Abs(filepath.Join(p.source, "../../internal/testenv/testkafka/settings.go"))
	if err != nil {
		return "", err
	}
	settings, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	settings = bytes.ReplaceAll(settings, []byte("utils.AppInfoParser"), []byte("utils"))
	changed, overlay := p.path+".go", p.path+".overlay"
	replacements, err := json.Marshal(map[string]map[string]string{"Replace": {file: changed}})
	return overlay, errors.Join(err, os.WriteFile(changed, settings, 0o600), os.WriteFile(overlay, replacements, 0o600))
}

func (p benchProgram) measure(ctx context.Context, c *comparison, into *report) error {
	anyOf := func(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }
	file := p.path + ".json"
	err := p.run(ctx, p.path, "-broker", c.family, "-rows", anyOf(c.rows), "-who", anyOf(c.contenders), "-reps", "1", "-out", file)
	if err != nil {
		return err
	}
	measured, err := readReport(file)
	if err != nil {
		return err
	}
	into.Samples = append(into.Samples, measured.Samples...)
	return nil
}

func (p benchProgram) run(ctx context.Context, program string, args ...string) error {
	command := exec.CommandContext(ctx, program, args...)
	command.Dir = p.source
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) } // It then stops its server.
	output, err := command.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, output)
	}
	return nil
}
