package pgrecord

import (
	"flag"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/sdkgen"
)

//go:generate go test -run TestTheLibrariesHaveTheCurrentSQL -update

var updateLibraries = flag.Bool("update", false, "rewrite the SQL of the libraries")

func TestTheLibrariesHaveTheCurrentSQL(t *testing.T) {
	t.Parallel()
	sdkgen.File{
		Path:      "../../../sdk/python/goconsumer/_records_layout.py",
		Owner:     "internal/pgsql/pgrecord",
		Constants: sdkgen.Statements(t, "library.sql", strings.NewReplacer()),
	}.Check(t, *updateLibraries)
}
