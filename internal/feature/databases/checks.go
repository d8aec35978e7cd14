package databases

import (
	"context"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/sqldead"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/transport"
)

// checkURLs stops a starting host if a server refuses a URL parameter. Only the server knows
// its settings, so the config loader cannot tell. Other errors may pass, and the relay and the
// dead-letter store report them.
func (p *Pools) checkURLs(ctx context.Context) error {
	cfg := p.Config()
	for _, entry := range cfg.Databases {
		relayed := cfg.Outbox.Database == entry && !p.Embedded()
		if !relayed && !slices.ContainsFunc(cfg.Processes, func(process *config.Process) bool { return process.DeadDatabase == entry }) {
			continue
		}
		db, err := p.Open(entry)
		if err != nil {
			continue
		}
		err = db.Pool.PingContext(ctx)
		if sqldb.IsBadParameter(err) {
			return core.Setupf("database %s: remove or correct a parameter of its URL: %s", entry.Name, host.Masked(err))
		}
	}
	return nil
}

// Check is the doctor check of one feature's tables.
type Check struct {
	Name        string
	Subject     string // names the tables in messages
	Consequence string // says what goes wrong if a permission is missing
	Tables      []sqldb.Access
}

// Diagnose reports missing permissions and risky settings. It returns the pool if the tables can
// be used, and otherwise nil.
func (p *Pools) Diagnose(ctx context.Context, k Check, c *host.Checkup, entry config.Database) *sqldb.DB {
	db, err := p.Open(entry)
	var risks []sqldb.Risk
	if err == nil {
		risks, err = k.inspect(ctx, db, c.Process.MaxSize)
	}
	err = sqldb.Wrap("check "+k.Subject, err)
	switch {
	case err == nil:
		c.Add(k.Name, transport.SeverityOK, "the user has "+k.grants(), "", "")
		for _, risk := range risks {
			severity := transport.SeverityWarning
			if risk.DataLoss {
				severity = transport.SeverityDataLoss
			}
			c.Add(k.Name, severity, "database "+entry.Name+": "+risk.Message, risk.Consequence, risk.Fix)
		}
		return db
	case host.IsUnreachable(err):
		c.Failed(k.Name, err, k.Consequence)
	default:
		c.Add(k.Name, transport.SeverityError, err.Error(), k.Consequence, "the URL must lead to the primary server, as a user with "+k.grants())
	}
	return nil
}

func (k Check) inspect(ctx context.Context, db *sqldb.DB, maxJobSize int) (all []sqldb.Risk, err error) {
	for _, access := range k.Tables {
		if err := db.Verify(ctx, access); err != nil {
			return nil, err
		}
		risks, err := db.Risks(ctx, access, maxJobSize)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(risks, func(r sqldb.Risk) bool { return slices.Contains(all, r) })...)
	}
	return all, nil
}

func (k Check) grants() string {
	grants := slicex.Map(k.Tables, func(access sqldb.Access) string { return access.String() })
	return strings.Join(grants, " and ")
}

func (p *Pools) diagnoseDeadLetters(ctx context.Context, c *host.Checkup) {
	if c.Process.DeadLetter.Driver != config.DeadSQL {
		return
	}
	table := Check{
		Name: "dead_letters", Subject: "the dead-letter table", Tables: []sqldb.Access{sqldead.Access},
		Consequence: "failed jobs stay in the queue, or cannot be replayed",
	}
	p.Diagnose(ctx, table, c, c.Process.DeadDatabase)
}
