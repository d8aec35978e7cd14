package snapshot

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// Line is a keyword and its fields, which may have any bytes. In a file, spaces separate the fields, and
// each field is a bare word or a Go string literal.
type Line []string

var bareWord = regexp.MustCompile(`^[\w.:{}/+~@=\\-]+$`)

func format(lines []Line) string {
	var text strings.Builder
	for _, line := range lines {
		var words []string
		for _, field := range line {
			words = append(words, quote(field))
		}
		text.WriteString(strings.Join(words, " "))
		text.WriteString("\n")
	}
	return text.String()
}

func quote(field string) string {
	if bareWord.MatchString(field) {
		return field
	}
	if strconv.CanBackquote(field) {
		return "`" + field + "`"
	}
	return strconv.Quote(field)
}

func parse(text string) ([]Line, error) {
	var lines []Line
	for source := range strings.Lines(text) {
		line, err := parseLine(strings.TrimRight(source, "\r\n"))
		if err != nil {
			return nil, fmt.Errorf("parse line %d: %w", len(lines)+1, err)
		}
		lines = append(lines, line)
	}
	return lines, nil
}

func parseLine(rest string) (Line, error) {
	var line Line
	for rest != "" {
		word, _, _ := strings.Cut(rest, " ")
		field := word
		if rest[0] == '"' || rest[0] == '`' {
			var err error
			word, err = strconv.QuotedPrefix(rest)
			if err != nil {
				return nil, err
			}
			field, _ = strconv.Unquote(word) // QuotedPrefix has checked the syntax.
		}
		line = append(line, field)
		rest = strings.TrimPrefix(rest[len(word):], " ")
	}
	return line, nil
}

// rewrite changes each field in place.
func rewrite(lines []Line, change func(field string) string) {
	for _, line := range lines {
		for i, field := range line {
			line[i] = change(field)
		}
	}
}

func parseNumber(t *testing.T, field string) int64 {
	t.Helper()
	number, err := strconv.ParseInt(field, 10, 64)
	testenv.Must(t, err)
	return number
}
