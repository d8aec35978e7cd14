// Package databases opens the SQL connection pools that the outbox and SQL dead letters share.
package databases

import (
	"errors"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/sqldead"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// Options say how a program reaches SQL databases.
type Options struct {
	Drivers []database.Driver
	Given   map[string]*database.DB // ready-made pools by name; the caller closes them
}

// Pools holds one connection pool per entry.
type Pools struct {
	opts Options
	Deps

	mu   sync.Mutex
	open map[config.Database]*database.DB // nil once closed
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		Credentials(config.Server) *secret.Credentials
		ReportCredentials(name string, credentials *secret.Credentials)
	}
}

// New returns the pools of a program. It opens none.
func New(deps Deps, opts Options) *Pools {
	for name, db := range opts.Given {
		deps.Connections.ReportCredentials("databases."+name, db.Credentials)
	}
	return &Pools{Deps: deps, opts: opts, open: map[config.Database]*database.DB{}}
}

// Attachment provides SQL dead letters.
func (p *Pools) Attachment() host.Attachment {
	return host.Attachment{Name: "databases", DeadLetters: p.deadLetters, Close: p.close, Run: p.checkURLs, Diagnose: p.diagnoseDeadLetters}
}

// Open returns the shared pool of a database without connecting. Do not close it.
func (p *Pools) Open(entry config.Database) (*sqldb.DB, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.open == nil:
		return nil, core.ErrClosed
	case p.opts.Given[entry.Name] != nil:
		return (*sqldb.DB)(p.opts.Given[entry.Name]), nil
	case p.open[entry] != nil:
		return (*sqldb.DB)(p.open[entry]), nil
	}
	for _, driver := range p.opts.Drivers {
		if driver.Dialect != entry.Dialect {
			continue
		}
		db, err := driver.Open(entry.URL)
		if err != nil {
			return nil, core.Setupf("database %s: %s", entry.Name, host.Masked(err))
		}
		err = useCredentials(db, p.Connections.Credentials(entry.Server()))
		if err != nil {
			_ = db.Close() // It has no connection yet.
			return nil, core.Setupf("database %s: %s", entry.Name, err)
		}
		p.open[entry] = db
		return (*sqldb.DB)(db), nil
	}
	return nil, missingDriver(entry)
}

// useCredentials keeps a password function that the program's own driver has set.
func useCredentials(db *database.DB, configured *secret.Credentials) error {
	if db.Credentials != nil && !secret.HasPassword(db.Credentials) {
		db.Credentials = configured
		return nil
	}
	if secret.HasPassword(configured) {
		return errors.New("this program's driver has its own login: remove password_command")
	}
	return nil
}

func missingDriver(entry config.Database) error {
	return core.Setupf("database %s: this program has no %s driver: import github.com/goconsumer/consumer/database/%[2]s "+
		"and pass %[2]s.Driver() in cli.Options.Databases or to consumer.WithDatabaseDrivers", entry.Name, entry.Dialect)
}

func (p *Pools) deadLetters(process *config.Process) (host.DeadLetterStore, error) {
	if process.DeadLetter.Driver != config.DeadSQL {
		return nil, nil
	}
	db, err := p.Open(process.DeadDatabase)
	if err != nil {
		return nil, err
	}
	return sqldead.New(db, process.Name), nil
}

func (p *Pools) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, db := range p.open {
		_ = db.Close() // Its users have finished.
	}
	p.open = nil
}
