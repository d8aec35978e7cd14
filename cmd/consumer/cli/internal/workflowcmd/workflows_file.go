package workflowcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"runtime/debug"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/textfile"
	"github.com/goconsumer/consumer/internal/base/yamldoc"
	"github.com/goconsumer/consumer/internal/feature/workflow"
)

const (
	maxWorkflowFileBytes = 256 << 20
	maxYAMLBytes         = 4 << 20
)

// workflowLimits keep the memory that a YAML file takes below 300 MiB.
var workflowLimits = yamldoc.Limits{Depth: 100, Keys: 20_000, Indicators: 120_000, Values: 4_000_000, Bytes: 16 << 20}

var (
	startsAsJSON    = regexp.MustCompile(`^\s*\{\s*"`)
	leadingComments = regexp.MustCompile(`^(\s*#.*\n)*`)
)

// readWorkflowFile returns a YAML or JSON file as JSON. The name - means stdin.
func readWorkflowFile(name string, stdin io.Reader) ([]byte, error) {
	source := stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, app.UsageErrorf("read workflow: %w", err)
		}
		defer func() { _ = file.Close() }()
		source = file
	}
	text, err := readWholeWorkflow(source)
	if err == nil {
		text, err = workflowJSON(text)
	}
	if err != nil {
		return nil, app.UsageErrorf("%s: %w", inputName(name), err)
	}
	return text, nil
}

// readWholeWorkflow allocates once if the size is known, because growing a buffer doubles its memory.
func readWholeWorkflow(source io.Reader) ([]byte, error) {
	size := fileSize(source)
	limited := io.LimitReader(textfile.NewReader(source), maxWorkflowFileBytes+1)
	if size == 0 {
		return io.ReadAll(limited)
	}
	text := bytes.NewBuffer(make([]byte, 0, min(size, maxWorkflowFileBytes)+2*bytes.MinRead))
	_, err := text.ReadFrom(limited)
	return text.Bytes(), err
}

// fileSize returns 0 unless source is a file that has a size.
func fileSize(source io.Reader) int64 {
	file, ok := source.(*os.File)
	if !ok {
		return 0
	}
	info, err := file.Stat()
	if err != nil {
		return 0
	}
	return info.Size()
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
	comments := len(leadingComments.Find(text))
	if !startsAsJSON.Match(text[comments:]) {
		return yamlToJSON(text)
	}
	syntax, invalid := errors.AsType[*json.SyntaxError](json.Unmarshal(text[comments:], &struct{}{}))
	switch {
	case !invalid:
		return withoutIgnoredKeys(text[comments:]), nil
	case comments > 0 && len(text) <= maxYAMLBytes:
		// The rest may have further comments, which only YAML allows.
		return yamlToJSON(text)
	}
	before := text[:comments+max(min(int(syntax.Offset), len(text)-comments)-1, 0)]
	return nil, withHint(text, &yamldoc.Error{Line: 1 + bytes.Count(before, []byte("\n")), Text: "invalid JSON: " + syntax.Error()})
}

// withoutIgnoredKeys overwrites the ignored members of a valid JSON object, and their commas, with spaces.
func withoutIgnoredKeys(object []byte) []byte {
	start := rawjson.SkipSpace(object, 0)
	members := rawjson.OpenObject(object, start)
	previousEnd, kept := start+1, false
	var m rawjson.Member
	for members.Next(&m) {
		ignored := yamldoc.IsIgnored(string(m.Name(object)))
		switch {
		case ignored:
			blank(object[previousEnd:m.Value.End])
		case !kept:
			blank(object[previousEnd:m.Key.Start])
		}
		previousEnd = m.Value.End
		kept = kept || !ignored
	}
	return object
}

func blank(text []byte) {
	for i := range text {
		text[i] = ' '
	}
}

// wholeWorkflow is a workflow.Document whose steps are decoded too.
type wholeWorkflow struct {
	workflow.Document
	Steps map[string]workflow.StepDocument `json:"steps"`
}

// yamlToJSON converts a file's only YAML document.
func yamlToJSON(text []byte) ([]byte, error) {
	const useJSON = "write a larger workflow as JSON"
	if len(text) > maxYAMLBytes {
		return nil, fmt.Errorf("the file does not start as JSON, and YAML is limited to %d MiB; %s", maxYAMLBytes>>20, useJSON)
	}
	// The parser's tree is 30 times the size of the text, and by default garbage would double that.
	usual := debug.SetGCPercent(25)
	defer debug.SetGCPercent(usual)
	document, fault := yamldoc.Parse(text, workflowLimits)
	switch {
	case fault != nil && fault.OverLimit:
		return nil, fmt.Errorf("%w; %s", fault, useJSON)
	case fault != nil:
		return nil, withHint(text, fault)
	case document.Root == nil:
		return nil, errors.New("the file is empty")
	}
	converted, fault := document.RootJSON(yamldoc.ShapeOf(reflect.TypeFor[wholeWorkflow]()))
	if fault != nil {
		return nil, withHint(text, fault)
	}
	return converted, nil
}

// withHint names a character in the error's line that is hard to see.
func withHint(text []byte, fault *yamldoc.Error) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if number == fault.Line {
			fault.Text += yamldoc.Hint(line, fault.Text)
			break
		}
	}
	return fault
}
