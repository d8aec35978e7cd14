package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/goconsumer/consumer/internal/jobfile"
	"github.com/goconsumer/consumer/internal/yamldoc"
)

const maxWorkflowFileBytes = 256 << 20

// startsAsJSON matches a document that is read as JSON. Any other is YAML.
var startsAsJSON = regexp.MustCompile(`^\s*\{\s*"`)

// readWorkflowFile returns a YAML or JSON file as JSON. The name - means stdin.
func readWorkflowFile(name string, stdin io.Reader) ([]byte, error) {
	source := stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, usageErrorf("read workflow: %w", err)
		}
		defer func() { _ = file.Close() }()
		source = file
	}
	text, err := io.ReadAll(io.LimitReader(jobfile.UTF8(source), maxWorkflowFileBytes+1))
	if err == nil {
		text, err = workflowJSON(text)
	}
	if err != nil {
		return nil, usageErrorf("%s: %w", inputName(name), err)
	}
	return text, nil
}

func inputName(file string) string {
	if file == "-" {
		return "stdin"
	}
	return file
}

func workflowJSON(text []byte) ([]byte, error) {
	if len(text) > maxWorkflowFileBytes {
		return nil, fmt.Errorf("the file is larger than the limit of %d MiB", maxWorkflowFileBytes>>20)
	}
	text, fault := yamldoc.Normalize(text)
	if fault != nil {
		return nil, fault
	}
	if !startsAsJSON.Match(text) {
		return yamlToJSON(text)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, &struct{}{})); ok {
		before := text[:max(min(int(syntax.Offset), len(text))-1, 0)]
		return nil, fmt.Errorf("line %d: invalid JSON: %w", 1+bytes.Count(before, []byte("\n")), syntax)
	}
	return text, nil
}
