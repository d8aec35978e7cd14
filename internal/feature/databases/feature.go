// Package databases opens the SQL connection pools that the outbox and SQL dead letters share.
package databases

import (
	"context"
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

// databasePool holds one connection pool per entry.
type databasePool struct {
	opts    Options
	service *host.Service

	mu   sync.Mutex
	open map[config.Database]*database.DB // nil once closed
}

// Feature provides the pools for Open, and SQL dead letters.
func Feature(opts Options) host.Feature {
	return func(s *host.Service) (host.Attachment, error) {
		pool := &databasePool{opts: opts, service: s, open: map[config.Database]*database.DB{}}
		for name, db := range opts.Given {
			s.ReportCredentials("databases."+name, db.Credentials)
		}
		return host.Attachment{
			Name: "databases", Changes: answerChange, Value: pool, DeadLetters: pool.deadLetters, Close: pool.close,
			Run:      func(ctx context.Context) error { return checkURLs(ctx, s) },
			Diagnose: func(ctx context.Context, c *host.Checkup) { diagnoseDeadLetters(ctx, s, c) },
		}, nil
	}
}

// Open returns the shared pool of a database without connecting. Do not close it.
func Open(s *host.Service, entry config.Database) (*sqldb.DB, error) {
	pool, ok := host.Lookup[*databasePool](s)
	if !ok {
		return nil, missingDriver(entry)
	}
	return pool.get(entry)
}

func (p *databasePool) get(entry config.Database) (*sqldb.DB, error) {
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
		err = useCredentials(db, p.service.Credentials(entry.Server()))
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

func (p *databasePool) deadLetters(process *config.Process) (host.DeadLetterStore, error) {
	if process.DeadLetter.Driver != config.DeadSQL {
		return nil, nil
	}
	db, err := p.get(process.DeadDatabase)
	if err != nil {
		return nil, err
	}
	return sqldead.New(db, process.Name), nil
}

func (p *databasePool) close(context.Context) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, db := range p.open {
		err = errors.Join(err, db.Close())
	}
	p.open = nil
	return err
}
