package setupcmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/migrationfiles"
)

// writeFlags are those of db migrate --write.
type writeFlags struct {
	dir string
	migrationfiles.Options
}

func addWriteFlags(cmd *cobra.Command) *writeFlags {
	f := &writeFlags{}
	cmd.Flags().StringVar(&f.dir, "write", "", "add numbered SQL files to this `directory` of migrations")
	cmd.Flags().StringVar(&f.Format, "format", "", "with --write: goose or golang-migrate (default: that of the directory's files)")
	cmd.Flags().StringVar(&f.Schema, "schema", "", "with --write: the schema of the tables (default: that of the earlier files, or the tool's search_path)")
	return f
}

func (f *writeFlags) isWanted(cmd *cobra.Command) bool {
	return slices.ContainsFunc([]string{"write", "format", "schema"}, cmd.Flags().Changed)
}

func (f *writeFlags) write(cmd *cobra.Command, output app.OutputFlag) error {
	if err := app.RefuseEmpty(cmd, "write", "format", "schema"); err != nil {
		return err
	}
	switch {
	case f.dir == "":
		return app.UsageErrorf("--format and --schema need --write; otherwise the URL's search_path names the schema")
	case slices.ContainsFunc([]string{"print", "database", "url"}, cmd.Flags().Changed):
		return app.UsageErrorf("--write takes neither --print, --database nor --url: name the schema with --schema")
	}
	f.Now = time.Now()
	written, err := migrationfiles.Write(f.dir, f.Options)
	if err != nil {
		return err
	}
	return app.Render(cmd, output, append([]string{}, written...), func(w io.Writer, written []string) {
		for _, path := range written {
			fmt.Fprintln(w, "wrote", path)
		}
		if len(written) == 0 {
			fmt.Fprintf(w, "%s: up to date\n", f.dir)
		}
	})
}
