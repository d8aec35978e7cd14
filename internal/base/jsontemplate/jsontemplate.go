// Package jsontemplate fills in a JSON document whose strings are text templates. It encodes each string after
// its template has run, so no value can change the structure of the document.
package jsontemplate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

// maxPathBytes shortens the place of a string in errors. Each level of a document has a copy of it.
const maxPathBytes = 200

// Document is the text of a JSON document.
type Document string

// Render fails if a template uses a name that values lacks, or exceeds a limit. Its errors do not quote the document, which may hold a secret.
func (document Document) Render(values map[string]string) ([]byte, error) {
	var raw json.RawMessage
	if err := json.Unmarshal([]byte(document), &raw); err != nil {
		return nil, fmt.Errorf("must be JSON, with each {{…}} inside a string: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var root any
	if err := decoder.Decode(&root); err != nil {
		return nil, err
	}
	filled, err := new(budget).fill("body", root, values)
	if err != nil {
		return nil, err
	}
	return json.Marshal(filled)
}

func (b *budget) fill(path string, node any, values map[string]string) (_ any, err error) {
	path = errtext.Cut(path, maxPathBytes)
	switch node := node.(type) {
	case string:
		return b.fillText(path, node, values)
	case []any:
		for i, element := range node {
			node[i], err = b.fill(fmt.Sprintf("%s[%d]", path, i), element, values)
			if err != nil {
				return nil, err
			}
		}
	case map[string]any:
		for name, member := range node {
			node[name], err = b.fill(path+"."+name, member, values)
			if err != nil {
				return nil, err
			}
		}
	}
	return node, nil
}

func (b *budget) fillText(path, text string, values map[string]string) (filled string, err error) {
	parsed, err := template.New(path).Option("missingkey=error").Parse(text)
	if err == nil {
		filled, err = b.execute(parsed, values)
	}
	if limit := b.exceeded(); limit != nil {
		return "", fmt.Errorf("%w, at %s", limit, path)
	}
	if err != nil {
		return "", fmt.Errorf("has an invalid %w; the names are %s", err, strings.Join(slices.Sorted(maps.Keys(values)), ", "))
	}
	return filled, nil
}
