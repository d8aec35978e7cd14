package jsontemplate

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"
)

// The limits of one document.
const (
	// maxBytes covers the output, and the text that passes through functions.
	maxBytes = 1 << 20
	// maxRepeats covers the iterations of range and the calls of template.
	maxRepeats = 1000
)

var (
	errTooLarge = fmt.Errorf("makes more than the limit of %d MiB of text", maxBytes>>20)
	errRepeats  = fmt.Errorf("repeats a range or a template more than the limit of %d times", maxRepeats)
)

// budget limits the time and memory of the templates in one document. Package text/template has no such limits.
type budget struct {
	bytes   int
	repeats int
}

// exceeded returns the limit that has stopped a template, or nil.
func (b *budget) exceeded() error {
	switch {
	case b.bytes > maxBytes:
		return errTooLarge
	case b.repeats > maxRepeats:
		return errRepeats
	}
	return nil
}

func (b *budget) spend(bytes int) error {
	b.bytes += bytes
	return b.exceeded()
}

// execute runs a parsed template, which it changes.
func (b *budget) execute(parsed *template.Template, values map[string]string) (string, error) {
	parsed.Funcs(template.FuncMap{
		"print": b.limit(fmt.Sprint), "println": b.limit(fmt.Sprintln), "printf": b.printf,
		"html": b.limit(template.HTMLEscaper), "js": b.limit(template.JSEscaper), "urlquery": b.limit(template.URLQueryEscaper),
		"repeat": b.repeat, // It is added after parsing, so a user's template cannot name it.
	})
	for _, defined := range parsed.Templates() {
		countRepeats(defined.Root)
	}
	filled := output{budget: b}
	err := parsed.Execute(&filled, values)
	return filled.text.String(), err
}

// output refuses the text that exceeds a budget.
type output struct {
	budget *budget
	text   strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	if err := o.budget.spend(len(p)); err != nil {
		return 0, err
	}
	return o.text.Write(p)
}

func (b *budget) repeat() (string, error) {
	b.repeats++
	return "", b.exceeded()
}

// countRepeats inserts {{repeat}} at the start of each range, and before each call of a template.
func countRepeats(list *parse.ListNode) {
	if list == nil {
		return
	}
	var nodes []parse.Node
	for _, node := range list.Nodes {
		switch node := node.(type) {
		case *parse.IfNode:
			countInBranches(&node.BranchNode)
		case *parse.WithNode:
			countInBranches(&node.BranchNode)
		case *parse.RangeNode:
			countInBranches(&node.BranchNode)
			node.List.Nodes = append([]parse.Node{repeatAction()}, node.List.Nodes...)
		case *parse.TemplateNode:
			nodes = append(nodes, repeatAction())
		}
		nodes = append(nodes, node)
	}
	list.Nodes = nodes
}

func countInBranches(node *parse.BranchNode) {
	countRepeats(node.List)
	countRepeats(node.ElseList)
}

func repeatAction() parse.Node {
	command := &parse.CommandNode{NodeType: parse.NodeCommand, Args: []parse.Node{parse.NewIdentifier("repeat")}}
	pipeline := &parse.PipeNode{NodeType: parse.NodePipe, Cmds: []*parse.CommandNode{command}}
	return &parse.ActionNode{NodeType: parse.NodeAction, Pipe: pipeline}
}

// limit charges a function for its arguments. Its result is at most a few times as long as those.
func (b *budget) limit(join func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) {
		if err := b.spendOn(args); err != nil {
			return "", err
		}
		return join(args...), nil
	}
}

func (b *budget) spendOn(args []any) error {
	for _, arg := range args {
		if err := b.spend(len(fmt.Sprint(arg))); err != nil {
			return err
		}
	}
	return b.exceeded()
}

var (
	// verbStart matches a verb of printf up to its letter. It also takes each half of %% for one.
	verbStart = regexp.MustCompile(`%[-+# \d.*\[\]]*`)
	// widthOrPrecision also matches the index of an argument, which is small.
	widthOrPrecision = regexp.MustCompile(`\d+|\*`)
)

// printf is charged an upper estimate before it runs, because a short format can pad or repeat its arguments to gigabytes.
func (b *budget) printf(format string, args ...any) (string, error) {
	b.bytes += len(format)
	if err := b.spendOn(args); err != nil {
		return "", err
	}
	var longest, largestNumber int
	for _, arg := range args {
		longest = max(longest, len(fmt.Sprint(arg)))
		if number, isNumber := arg.(int); isNumber {
			largestNumber = max(largestNumber, number, -number)
		}
	}
	for _, verb := range verbStart.FindAllString(format, -1) {
		for _, text := range widthOrPrecision.FindAllString(verb, -1) {
			width, _ := strconv.Atoi(text) // Too many digits give the largest int.
			if text == "*" {
				width = largestNumber
			}
			b.bytes += min(width, maxBytes)
		}
		if err := b.spend(longest); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf(format, args...), nil
}
