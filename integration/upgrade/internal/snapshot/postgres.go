package snapshot

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// postgresServer has these lines:
//
//	schema FILE
//	table NAME COLUMN...
//	row VALUE...
//	sequence NAME VALUE
//
// A value is PostgreSQL's text form, the bytes of a bytea, or null.
type postgresServer struct {
	*e2e.Postgres
	// schemas is a directory. Each file is named by its hash, so snapshots with the same schema share it.
	schemas string
}

const null = `\N`

func (s postgresServer) address() string { return s.Addr() + "/postgres/" + s.DB.Name() }

func (s postgresServer) dump(t *testing.T) []Line {
	lines := []Line{{"schema", s.saveSchema(t)}}
	tx, err := s.DB.Pool.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	testenv.Must(t, err)
	defer tx.Rollback()
	_, err = tx.Exec("SET LOCAL TimeZone = 'UTC'")
	testenv.Must(t, err)
	for _, table := range query(t, tx, "SELECT tablename FROM pg_tables WHERE schemaname = current_schema() ORDER BY 1") {
		lines = append(lines, dumpTable(t, tx, table[0])...)
	}
	const sequences = "SELECT 'sequence', sequencename, last_value FROM pg_sequences WHERE schemaname = current_schema() AND last_value IS NOT NULL ORDER BY 2"
	return append(lines, query(t, tx, sequences)...)
}

// notDefinitions matches the comments, settings and psql commands of pg_dump, and the statement for the schema itself.
var notDefinitions = regexp.MustCompile(`(?m)^(--.*|\\.*|SET \w+ = .*;|SELECT pg_catalog\.set_config.*|CREATE SCHEMA .*|)\n`)

// saveSchema returns the name of the file. Only saving needs pg_dump.
func (s postgresServer) saveSchema(t *testing.T) string {
	name := s.DB.Name()
	database, _, _ := strings.Cut(s.URL(), "?")
	output, err := exec.CommandContext(t.Context(), "pg_dump", "--schema-only", "--no-owner", "--no-privileges", "--no-comments", "--schema="+name, database).Output()
	testenv.Must(t, err)
	schema := notDefinitions.ReplaceAllString(string(output), "")
	schema = strings.ReplaceAll(schema, name+".", "")
	file := shortHash(schema) + ".sql"
	writeFile(t, filepath.Join(s.schemas, file), schema)
	return file
}

// dumpTable returns nothing for an empty table.
func dumpTable(t *testing.T, tx *sql.Tx, table string) []Line {
	header := Line{"table", table}
	values := []string{"'row'"}
	for _, column := range columnsOf(t, tx, table) {
		header = append(header, column.Name())
		value := fmt.Sprintf("%q", column.Name())
		if !isBinary(column) {
			value += "::text"
		}
		values = append(values, value)
	}
	rows := query(t, tx, "SELECT "+strings.Join(values, ", ")+" FROM "+table)
	if len(rows) == 0 {
		return nil
	}
	return append([]Line{header}, rows...)
}

func columnsOf(t *testing.T, tx *sql.Tx, table string) []*sql.ColumnType {
	rows, err := tx.Query("SELECT * FROM " + table + " LIMIT 0")
	testenv.Must(t, err)
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	testenv.Must(t, err)
	return columns
}

func isBinary(column *sql.ColumnType) bool { return column.DatabaseTypeName() == "BYTEA" }

func query(t *testing.T, tx *sql.Tx, statement string) []Line {
	rows, err := tx.Query(statement)
	testenv.Must(t, err)
	defer rows.Close()
	columns, err := rows.Columns()
	testenv.Must(t, err)
	var lines []Line
	for rows.Next() {
		var targets []any
		for range columns {
			targets = append(targets, &sql.NullString{})
		}
		testenv.Must(t, rows.Scan(targets...))
		var line Line
		for _, target := range targets {
			value := target.(*sql.NullString)
			if !value.Valid {
				value.String = null
			}
			line = append(line, value.String)
		}
		lines = append(lines, line)
	}
	testenv.Must(t, rows.Err())
	return lines
}

func (s postgresServer) load(t *testing.T, lines []Line) {
	tx, err := s.DB.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	defer tx.Rollback()
	// The rows have passed the triggers already, and pg_dump defines functions before their tables.
	_, err = tx.Exec("SET LOCAL session_replication_role = replica; SET LOCAL check_function_bodies = off")
	testenv.Must(t, err)
	var insert func(values []string) error
	for _, line := range lines {
		switch line[0] {
		case "schema":
			err = s.loadSchema(tx, line[1])
		case "table":
			insert = newInserter(t, tx, line[1])
		case "row":
			err = insert(line[1:])
		case "sequence":
			_, err = tx.Exec("SELECT setval($1, $2)", line[1], line[2])
		}
		if err != nil {
			t.Fatalf("load %.200q: %v", line, err)
		}
	}
	testenv.Must(t, tx.Commit())
}

func (s postgresServer) loadSchema(tx *sql.Tx, file string) error {
	schema, err := os.ReadFile(filepath.Join(s.schemas, file))
	if err != nil {
		return err
	}
	_, err = tx.Exec(string(schema))
	return err
}

func newInserter(t *testing.T, tx *sql.Tx, table string) func(values []string) error {
	columns := columnsOf(t, tx, table)
	var placeholders []string
	for i := range columns {
		placeholders = append(placeholders, fmt.Sprint("$", i+1))
	}
	statement := "INSERT INTO " + table + " OVERRIDING SYSTEM VALUE VALUES (" + strings.Join(placeholders, ", ") + ")"
	return func(values []string) error {
		arguments := make([]any, len(values))
		for i, value := range values {
			if value == null {
				continue
			}
			arguments[i] = value
			if isBinary(columns[i]) {
				arguments[i] = []byte(value)
			}
		}
		_, err := tx.Exec(statement, arguments...)
		return err
	}
}
