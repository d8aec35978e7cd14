package outbox

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/transport"
)

var (
	outboxAccess   = sqldb.Access{Table: table, Delete: true}
	rejectedAccess = sqldb.Access{Table: rejectedTable, Insert: []string{"process", "job", "delay_ms", "created_at", "error"}}
)

// diagnose checks that a relay can use the tables and has rejected no row of the process.
func (f *Feature) diagnose(ctx context.Context, c *host.Checkup) {
	settings := f.Config().Outbox
	if settings == (config.Outbox{}) {
		return
	}
	check := databases.Check{
		Name: "outbox", Subject: "the outbox", Tables: []sqldb.Access{outboxAccess, rejectedAccess},
		Consequence: "committed rows stay in the outbox",
	}
	db := f.Databases.Diagnose(ctx, check, c, settings.Database)
	if db == nil {
		return
	}
	var rejected int
	err := db.Read(ctx, func(tx *sqldb.Tx) error {
		return tx.Get(ctx, &rejected, "SELECT count(*) FROM "+rejectedTable+" WHERE process = ?", c.Process.Name)
	})
	if err != nil {
		c.Failed(check.Name, err, check.Consequence)
	} else if rejected > 0 {
		c.Add(check.Name, transport.SeverityWarning, fmt.Sprintf("rejected outbox rows: %d", rejected),
			"their jobs were not published", "read the error column of "+rejectedTable)
	}
}
