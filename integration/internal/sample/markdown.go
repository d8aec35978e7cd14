// Package sample reads the code samples of Markdown pages, and completes them to files.
package sample

import (
	"regexp"
	"strings"
)

// Block is a code block of a page.
type Block struct {
	// Line is the number of the code's first line.
	Line int
	// Text lacks the indent that the block has in a list.
	Text string
}

// Blocks returns the code blocks of a page in one language.
func Blocks(page, language string) []Block {
	var blocks []Block
	fenced := regexp.MustCompile("(?s)( *)```" + language + "(\n.*?)```")
	for _, match := range fenced.FindAllStringSubmatchIndex(page, -1) {
		indent, lines := page[match[2]:match[3]], page[match[4]:match[5]]
		blocks = append(blocks, Block{
			Line: strings.Count(page[:match[0]], "\n") + 2,
			Text: strings.ReplaceAll(lines, "\n"+indent, "\n")[1:],
		})
	}
	return blocks
}
