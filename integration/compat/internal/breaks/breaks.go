// Package breaks reads the list of deliberate breaks, and compares it with the changelog and with what is broken.
package breaks

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Kind is the check that an entry belongs to.
type Kind string

// The kinds, as the list spells them.
const (
	Name     Kind = "name"
	Program  Kind = "program"
	Config   Kind = "config"
	Workflow Kind = "workflow"
	Run      Kind = "run"
)

// Entry is a deliberate break.
type Entry struct {
	Kind Kind
	Key  string
	// Step is a text that the upgrade step contains. For a name it may be empty, and then stands for the name in backticks.
	Step string
}

// List holds the entries of the file.
type List []Entry

// Parse reads lines of the form KIND KEY STEP. A line that starts with # is a comment.
func Parse(text string) (List, error) {
	var list List
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		kind := Kind(words[0])
		if len(words) < 2 || !slices.Contains([]Kind{Name, Program, Config, Workflow, Run}, kind) {
			return nil, fmt.Errorf("%q does not start with a kind and a key", strings.TrimSpace(line))
		}
		entry := Entry{Kind: kind, Key: words[1], Step: strings.Join(words[2:], " ")}
		if entry.Step == "" && kind != Name {
			return nil, fmt.Errorf("%q lacks a text of its upgrade step", strings.TrimSpace(line))
		}
		list = append(list, entry)
	}
	return list, nil
}

// Compare returns the broken keys that the list lacks, and the listed keys of a kind that are not broken.
func (l List) Compare(kind Kind, broken []string) (unlisted, stale []string) {
	var listed []string
	for _, entry := range l {
		if entry.Kind == kind {
			listed = append(listed, entry.Key)
		}
	}
	return without(broken, listed), without(listed, broken)
}

func without(keys, others []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return slices.Contains(others, key) })
}

// WithoutStep returns the entries that no upgrade step covers. Only the changelog's sections above that of the version count.
func (l List) WithoutStep(changelog, version string) (List, error) {
	newer, _, hasVersion := strings.Cut(changelog, "\n## "+version+"\n")
	if !hasVersion {
		return nil, fmt.Errorf("the changelog has no section %s", version)
	}
	steps := upgradeSteps(newer)
	return slices.DeleteFunc(slices.Clone(l), func(entry Entry) bool { return slices.ContainsFunc(steps, entry.isIn) }), nil
}

// upgradeSteps returns the list items below each heading "Upgrade steps", each on one line.
func upgradeSteps(sections string) []string {
	var steps []string
	for _, part := range regexp.MustCompile(`\n##+ `).Split(sections, -1) {
		items, isSteps := strings.CutPrefix(part, "Upgrade steps\n")
		if !isSteps {
			continue
		}
		for _, item := range regexp.MustCompile(`(?m)^(-|\d+\.) `).Split(items, -1)[1:] {
			steps = append(steps, strings.Join(strings.Fields(item), " "))
		}
	}
	return steps
}

// isIn accepts a name with its directory or its package's name, and a member also with its type alone.
func (e Entry) isIn(step string) bool {
	if e.Step != "" {
		return strings.Contains(step, e.Step)
	}
	spellings := []string{e.Key, path.Base(e.Key)}
	if _, unqualified, _ := strings.Cut(e.Key, "."); strings.Contains(unqualified, ".") {
		spellings = append(spellings, unqualified)
	}
	return slices.ContainsFunc(spellings, func(name string) bool {
		return strings.Contains(step, "`"+name+"`") || strings.Contains(step, "`"+name+"(")
	})
}
