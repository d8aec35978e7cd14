package pgsql

import "strings"

// Quote returns a name as an SQL identifier.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Qualify returns the name of a table in a schema, which may be "".
func Qualify(schema, table string) string {
	if schema == "" {
		return table
	}
	return Quote(schema) + "." + table
}

// InSchema replaces SchemaPrefix in a statement.
func InSchema(schema, sql string) string {
	return strings.ReplaceAll(sql, SchemaPrefix, Qualify(schema, ""))
}

// literalEscapes also hide braces, so that no text can contain SchemaPrefix.
var literalEscapes = strings.NewReplacer(`\`, `\\`, `'`, `''`, `{`, `\173`)

// Literal returns a text as an SQL constant, for a statement that cannot have parameters.
func Literal(text string) string { return "E'" + literalEscapes.Replace(Text(text)) + "'" }
