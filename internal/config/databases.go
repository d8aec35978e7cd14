package config

import (
	"errors"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport/schema"
)

// DeadSQL keeps dead letters in the database that Process.DeadDatabase names.
const DeadSQL supervision.DeadDriver = "sql"

// Database is one entry of the databases section.
type Database struct {
	Name    string
	URL     string // may hold a password
	Dialect sqldb.Dialect
}

// Outbox configures the relay. The zero value turns it off.
type Outbox struct {
	Database     Database
	PollInterval time.Duration
}

// DefaultPollInterval is the longest time between two reads of an idle outbox.
const DefaultPollInterval = 100 * time.Millisecond

func databasesKey() schema.Key {
	url := &schema.Type{Kind: valuekind.String, Parse: func(text string) (any, error) {
		text = strings.TrimSpace(text)
		if sqldb.DialectOf(text) == "" {
			return nil, errors.New("must start with postgres://, postgresql://, mysql:// or mariadb://")
		}
		return text, secret.CheckEncoding(text)
	}}
	return schema.Key{Name: "databases", Doc: "Named SQL databases for the outbox and dead letters.", Each: &schema.Key{Name: "database", Keys: []schema.Key{
		{Name: "url", Type: url, Doc: "postgres:// or mysql:// URL with user, password, host and database. Required."},
		passwordCommandKey(),
	}}}
}

func outboxKey() schema.Key {
	return schema.Key{Name: "outbox", Optional: true, Doc: "Relay committed rows of the outbox table to their brokers.", Keys: []schema.Key{
		{Name: "database", Type: schema.Name(), Doc: "Name of an entry in databases. Required."},
		{Name: "enabled", Type: schema.Bool(), Default: true, Doc: "Whether this host runs a relay."},
		{Name: "poll_interval", Type: schema.Duration(5 * time.Millisecond), Default: DefaultPollInterval, Doc: "Longest time between two reads of an idle outbox."},
	}}
}

func (l *loader) loadDatabases() {
	for _, s := range l.root.at("databases").children() {
		s.require("url")
		url := get[string](s, "url")
		l.checkDatabaseURL(s, url)
		entry := Database{s.name, url, sqldb.DialectOf(url)}
		l.loadOrigin(s, entry.Server(), processes.TLS{})
		l.config.Databases = append(l.config.Databases, entry)
	}
	if s := l.root.at("outbox"); s.exists() {
		if database := s.database(); get[bool](s, "enabled") {
			l.config.Outbox = Outbox{database, get[time.Duration](s, "poll_interval")}
		}
	}
	for _, p := range l.config.Processes {
		s := p.section.at("dead_letter")
		switch {
		case p.DeadLetter.Driver == DeadSQL:
			p.DeadDatabase = s.database()
			if p.DeadLetter.MaxLen > 0 {
				s.errorf("max_len", "is not supported by driver: sql; set 0 and delete old dead letters with consumer dlq purge --until")
			}
		case s.own.has("database") && get[string](s, "driver") != string(DeadSQL):
			s.warnf("database", "has no effect without driver: sql")
		}
	}
}

// checkDatabaseURL has the URL's driver parse it, if the program links that driver.
func (l *loader) checkDatabaseURL(s section, url string) {
	for _, driver := range l.opts.Databases {
		if driver.Dialect != sqldb.DialectOf(url) {
			continue
		}
		if db, err := driver.Open(url); err != nil {
			s.errorf("url", "cannot be used: %s", err)
		} else {
			_ = db.Close() // it has no connection yet
		}
	}
}

// database returns the entry that the section's required database key names.
func (s section) database() Database {
	s.require("database")
	name, _ := s.reference("database", "databases")
	for _, database := range s.loader.config.Databases {
		if database.Name == name {
			return database
		}
	}
	return Database{}
}
