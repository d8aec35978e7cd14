package names

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/integration/internal/sample"
)

// reference is a chain of words that may be Go names, such as client, Cancel for client.Cancel(ctx, id).
type reference struct {
	words     []string
	place     string
	paragraph *context
	called    bool
	// ownOnly is set for the first word of a sentence, whose capital letter says nothing.
	ownOnly bool
	// toImplement is set if the paragraph tells the reader to implement something.
	toImplement bool
}

var (
	fencedBlock  = regexp.MustCompile("(?s)```.*?```")
	codeSpan     = regexp.MustCompile("`([^`]+)`")
	dottedWords  = regexp.MustCompile(`\w+(\.\w+)*`)
	sentenceEnd  = regexp.MustCompile(`(^//|[.-]) *$`)
	implementing = regexp.MustCompile(`\b[Ii]mplements?\b`)
)

func referencesOf(page *context) []reference {
	if isPackageDoc(page.page) {
		return inParagraphs(page, regexp.MustCompile(`(?m)^(//|package .*)$`).ReplaceAllString(page.page.Text, ""), inCommentLine)
	}
	keepLines := func(block string) string { return strings.Repeat("\n", strings.Count(block, "\n")) }
	prose := fencedBlock.ReplaceAllStringFunc(page.page.Text, keepLines)
	return append(inParagraphs(page, prose, inMarkdownLine), inFragments(page)...)
}

func isPackageDoc(page Page) bool { return path.Base(page.Path) == "doc.go" }

// inParagraphs gives each paragraph a context. A table or a list is one paragraph.
func inParagraphs(page *context, text string, inLine func(string) []reference) []reference {
	var references []reference
	number := 0
	for lines := range strings.SplitSeq(text, "\n\n") {
		paragraph := &context{page: page.page, parent: page}
		for line := range strings.SplitSeq(lines, "\n") {
			number++
			for _, r := range inLine(line) {
				r.place = fmt.Sprintf("%s:%d", page.page.Path, number)
				r.paragraph = paragraph
				r.toImplement = implementing.MatchString(lines)
				references = append(references, r)
			}
		}
		number++
	}
	return references
}

func inMarkdownLine(line string) []reference {
	var references []reference
	for _, span := range codeSpan.FindAllStringSubmatch(line, -1) {
		references = append(references, inCode(span[1])...)
	}
	return references
}

// inCommentLine takes every word, because a doc comment often writes a name without brackets.
func inCommentLine(line string) []reference {
	if code, isIndented := strings.CutPrefix(line, "//\t"); isIndented {
		// A line may open a block that a later one closes. One that is not Go is part of a diagram.
		if references := append(inCode(code), inCode(code+"}")...); len(references) > 0 {
			return references
		}
	}
	if isHeading := strings.HasPrefix(line, "// # "); isHeading {
		return nil
	}
	var references []reference
	for _, match := range dottedWords.FindAllStringIndex(line, -1) {
		words := strings.Split(line[match[0]:match[1]], ".")
		startsSentence := sentenceEnd.MatchString(line[:match[0]])
		references = append(references, reference{words: words, ownOnly: startsSentence && len(words) == 1})
	}
	return references
}

// inFragments reads the Go samples that are not among the page's programs.
func inFragments(page *context) []reference {
	var references []reference
	for _, block := range sample.Blocks(page.page.Text, "go") {
		isBlock := func(file File) bool { return strings.HasSuffix(file.Source, block.Text) }
		if slices.ContainsFunc(slices.Concat(page.page.Programs...), isBlock) {
			continue
		}
		paragraph := &context{page: page.page, parent: page}
		for _, r := range inCode(block.Text) {
			r.place = fmt.Sprintf("%s:%d", page.page.Path, block.Line)
			r.paragraph = paragraph
			references = append(references, r)
		}
	}
	return references
}
