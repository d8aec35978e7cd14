package pgsql

import (
	"embed"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// A migration is named NNN_PART.sql or NNN_PART_TOPIC.sql. A blank line follows each statement, and every
// statement must be safe to repeat. Never edit a released migration.
//
//go:embed migrations
var files embed.FS

// Part is a group of tables that a program uses as a whole or not at all.
type Part string

// The parts of the schema.
const (
	Queues   Part = "queues"
	State    Part = "state"
	Tracking Part = "tracking"
)

// versionTable lists the applied migrations. The outbox has its own, so that it needs none of these tables.
const versionTable = "consumer_transport_migrations"

type migration struct {
	name string
	part Part
	text string
}

func migrations() []migration {
	paths, _ := fs.Glob(files, "migrations/*.sql") // the pattern is valid
	all := make([]migration, len(paths))
	for i, file := range paths {
		text, _ := files.ReadFile(file) // Glob found it
		name := strings.TrimSuffix(path.Base(file), ".sql")
		all[i] = migration{name: name, part: Part(strings.Split(name, "_")[1]), text: string(text)}
	}
	return all
}

// statements end with the one that records the migration.
func (m migration) statements() []string {
	statements := strings.Split(strings.TrimSuffix(m.text, ";\n"), ";\n\n")
	return append(statements, "INSERT INTO "+versionTable+" (name) VALUES ('"+m.name+"') ON CONFLICT DO NOTHING")
}

var (
	createsTable    = regexp.MustCompile(`(?m)^CREATE TABLE IF NOT EXISTS (\w+)`)
	createsSequence = regexp.MustCompile(`(?m)^CREATE SEQUENCE IF NOT EXISTS (\w+)`)
)

// Tables returns the names of the part's tables.
func (p Part) Tables() []string { return p.objects(createsTable) }

func (p Part) objects(creates *regexp.Regexp) (names []string) {
	for _, m := range migrations() {
		if m.part != p {
			continue
		}
		for _, match := range creates.FindAllStringSubmatch(m.text, -1) {
			names = append(names, match[1])
		}
	}
	return names
}

// Quote returns a name as an SQL identifier.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Qualify returns the name of a table in a schema, which may be "".
func Qualify(schema, table string) string {
	if schema == "" {
		return table
	}
	return Quote(schema) + "." + table
}
