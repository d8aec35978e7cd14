// Package selector reads the syntax with which settings name a value, as in "payload.items[0].sku | meta.sku".
package selector

import (
	"iter"
	"regexp"
	"strings"
)

// Source is one of the alternatives of a selector.
type Source struct {
	Text string
	// Root is the first name, and Path what follows its dot, for rawjson.SplitPath.
	Root, Path string
	HasPath    bool
}

// indexPattern matches the [0] of items[0], which is the same as items.0.
var indexPattern = regexp.MustCompile(`\[(\d+)\]`)

// Sources iterates over the alternatives between bars.
func Sources(selector string) iter.Seq[Source] {
	return func(yield func(Source) bool) {
		for text := range strings.SplitSeq(selector, "|") {
			if !yield(parse(strings.TrimSpace(text))) {
				return
			}
		}
	}
}

func parse(text string) Source {
	dotted := text
	if strings.Contains(text, "[") { // A key is selected for every job, and the pattern is slow.
		dotted = indexPattern.ReplaceAllString(text, ".$1")
	}
	root, path, hasPath := strings.Cut(dotted, ".")
	return Source{Text: text, Root: root, Path: path, HasPath: hasPath}
}
