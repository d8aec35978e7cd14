// Package migrationfiles writes the migrations of the PostgreSQL transport into the directory of an application's own tool.
package migrationfiles

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
)

// The tools whose files are written.
const (
	Goose         = "goose"
	GolangMigrate = "golang-migrate"
)

// Each file lists its steps and names its schema, so that a later release knows what to add.
const (
	stepsLabel  = "-- consumer steps: "
	schemaLabel = "-- consumer schema: "
	notice      = "-- Written by \"consumer db migrate --write\". Do not edit it, and keep the lines that start with \"-- consumer\".\n"
)

// down undoes nothing, because the tables may hold jobs. The migration can be applied again.
const down = "DO $$ BEGIN RAISE NOTICE 'the consumer_ tables stay, because they may hold jobs'; END $$;\n"

// maxSchemaBytes is PostgreSQL's limit for a name.
const maxSchemaBytes = 63

// Options describe the files. Those that a directory already has decide what is left out.
type Options struct {
	Format string
	// Schema is empty for that of the earlier files, and at first for the search path of the tool's connection.
	Schema string
	Now    time.Time
}

// Write adds the missing files to a directory, which it creates. It returns their paths, also after an error.
func Write(path string, o Options) (written []string, _ error) {
	dir, err := readDirectory(path)
	if err != nil {
		return nil, err
	}
	o, err = o.completeFrom(dir)
	if err != nil {
		return nil, err
	}
	err = os.MkdirAll(path, 0o755) //nolint:gosec // source files
	if err != nil {
		return nil, err
	}
	parts := pgmigrate.Parts(o.Schema, dir.steps)
	for i, version := range dir.nextVersions(len(parts), o) {
		for _, f := range filesOf(parts[i], o) {
			name := filepath.Join(path, version+"_consumer_"+parts[i].Title+f.suffix)
			err = os.WriteFile(name, []byte(f.text), 0o644) //nolint:gosec // source files
			if err != nil {
				// A part of the file would count as all its steps.
				_ = os.Remove(name)
				return written, err
			}
			written = append(written, name)
		}
	}
	return written, nil
}

func (o Options) completeFrom(dir directory) (Options, error) {
	o.Format = cmp.Or(o.Format, dir.format)
	o.Schema = cmp.Or(o.Schema, dir.schema)
	var problem error
	switch {
	case o.Format == "":
		problem = errors.New("no file in the directory shows the tool: add --format=goose or --format=golang-migrate")
	case o.Format != Goose && o.Format != GolangMigrate:
		problem = fmt.Errorf("the format %q is neither goose nor golang-migrate", o.Format)
	case dir.format != "" && o.Format != dir.format:
		problem = fmt.Errorf("the directory has the files of %s, not of %s", dir.format, o.Format)
	case len(o.Schema) > maxSchemaBytes || strings.ContainsFunc(o.Schema, unicode.IsControl) || strings.Contains(o.Schema, "+goose"):
		problem = fmt.Errorf("%q cannot be the name of the schema: use up to %d printable bytes", o.Schema, maxSchemaBytes)
	case len(dir.steps) > 0 && o.Schema != dir.schema:
		problem = fmt.Errorf("the earlier files in the directory are not for the schema %q: leave out --schema", o.Schema)
	}
	if problem != nil {
		return o, host.Errorf(host.ErrInvalid, "%w", problem)
	}
	return o, nil
}

type file struct{ suffix, text string }

func filesOf(part pgmigrate.Part, o Options) []file {
	header := notice + stepsLabel + strings.Join(part.Names, " ") + "\n"
	if o.Schema != "" {
		header += fmt.Sprintf("%s%q\n", schemaLabel, o.Schema)
	}
	if o.Format == GolangMigrate {
		// That tool sends a file as one query, so several statements share a transaction, and a single one needs none.
		return []file{{suffix: ".up.sql", text: header + "\n" + strings.Join(part.Statements, "\n")}, {suffix: ".down.sql", text: down}}
	}
	if part.IsBare {
		header += "-- +goose NO TRANSACTION\n"
	}
	text := header + "\n-- +goose Up\n"
	for _, statement := range part.Statements {
		text += "-- +goose StatementBegin\n" + statement + "-- +goose StatementEnd\n\n"
	}
	return []file{{suffix: ".sql", text: text + "-- +goose Down\n" + down}}
}
