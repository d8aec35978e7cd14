package pgsql

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
)

var (
	commentedTable  = regexp.MustCompile(`(?m)((?:^-- .*\n)+)CREATE TABLE IF NOT EXISTS (\w+) \(\n((?:    .*\n)+)`)
	commentedColumn = regexp.MustCompile(`(?m)^    ([a-z_]+) .*? -- (.*)$`)
	// laterComment matches the comment of a column that a later migration has added or given another meaning.
	laterComment = regexp.MustCompile(`(?m)^COMMENT ON COLUMN .*;\n`)
)

// commentsOf returns a last migration, which stores the comments of all tables and columns in the database.
// It takes them from the definitions, and its name changes with them.
func commentsOf(all []Migration) Migration {
	definitions := CreateVersionTable + "\n"
	for _, m := range all {
		definitions += m.text
	}
	var text strings.Builder
	text.WriteString("DO $$\nBEGIN\n")
	for _, table := range commentedTable.FindAllStringSubmatch(definitions, -1) {
		name := table[2]
		comment := strings.TrimSpace(strings.ReplaceAll("\n"+table[1], "\n-- ", " "))
		fmt.Fprintf(&text, "COMMENT ON TABLE %s IS %s;\n", name, Literal(comment))
		for _, column := range commentedColumn.FindAllStringSubmatch(table[3], -1) {
			fmt.Fprintf(&text, "COMMENT ON COLUMN %s.%s IS %s;\n", name, column[1], Literal(column[2]))
		}
	}
	text.WriteString(strings.Join(laterComment.FindAllString(definitions, -1), ""))
	text.WriteString("END\n$$;\n")
	return Migration{Name: fmt.Sprintf("comments_%08x", crc32.ChecksumIEEE([]byte(text.String()))), text: text.String()}
}
