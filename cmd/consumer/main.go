// Command consumer is the stock binary: background jobs without writing Go. Its
// handlers are the HTTP endpoints and commands of the config.
package main

import (
	// TZ and the loc of a MySQL URL need time zones, also on systems without zone files. Schedules have their own.
	_ "time/tzdata"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/mysql"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/transport"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

// version is set by release builds with -ldflags "-X main.version=...".
var version string

func main() {
	cli.Main(cli.Options{
		Version:    version,
		Transports: []transport.Transport{pgtransport.Transport()},
		Databases:  []database.Driver{postgres.Driver(), mysql.Driver()},
	})
}
