package doctor

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// oldestVersion is the first major version that the transport is tested with.
const oldestVersion = 15

// DiagnoseQueue checks the connection, the server and the permissions for a valid binding.
func DiagnoseQueue(ctx context.Context, db *broker.Database, limits Limits, b core.Binding, poll time.Duration) ([]transport.Finding, error) {
	c := newDiagnosis(db, limits, partsOf(b)...)
	err := c.connection(ctx, poll)
	if err != nil {
		return nil, db.WrapSetup("connect", err)
	}
	c.server(ctx)
	// The check of permissions would wait for a lock on the tables.
	if !c.blocked {
		c.check(ctx, "permissions", c.permissions)
	}
	return c.findings, nil
}

// DiagnoseStores checks the server for the stores' tables.
func DiagnoseStores(ctx context.Context, db *broker.Database, limits Limits) []transport.Finding {
	c := newDiagnosis(db, limits, pgsql.State, pgsql.Tracking)
	c.server(ctx)
	return c.findings
}

// diagnosis collects the findings for some tables.
type diagnosis struct {
	db       *broker.Database
	parts    []pgsql.Part
	tables   []string
	limits   Limits
	findings []transport.Finding
	blocked  bool // a lock keeps statements from the tables
}

func newDiagnosis(db *broker.Database, limits Limits, parts ...pgsql.Part) *diagnosis {
	c := &diagnosis{db: db, parts: parts, limits: limits}
	for _, part := range parts {
		c.tables = append(c.tables, part.Tables()...)
	}
	return c
}

func (c *diagnosis) add(check string, severity transport.Severity, message, consequence, fix string) {
	c.findings = append(c.findings, transport.Finding{Check: check, Severity: severity, Message: message, Consequence: consequence, Fix: fix})
}

func (c *diagnosis) pass(check, message string) { c.add(check, transport.SeverityOK, message, "", "") }

// check reports a check that fails to run, and lets the others continue.
func (c *diagnosis) check(ctx context.Context, name string, check func(context.Context) error) {
	err := check(ctx)
	if err != nil {
		c.add(name, transport.SeverityInfo, c.db.Wrap("check", err).Error(), "this was not checked", "run doctor again, or as a user with the role pg_monitor")
	}
}

// read runs a query outside pgsql.Tx, whose settings would hide the session's own and spoil the plans of
// the system views.
func (c *diagnosis) read(ctx context.Context, statement pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	return pgsql.RunAlone(ctx, c.db.Work, statement)
}

// server runs the checks that matter to jobs and stores alike.
func (c *diagnosis) server(ctx context.Context) {
	c.check(ctx, "durability", c.durability)
	c.check(ctx, "locks", c.locks)
	c.check(ctx, "sessions", c.silentSessions)
	c.check(ctx, "connections", c.connectionLimit)
	c.check(ctx, "vacuum", c.vacuum)
	c.check(ctx, "indexes", c.invalidIndexes)
	c.check(ctx, "snapshot", c.snapshots)
}

func (c *diagnosis) connection(ctx context.Context, poll time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	return c.db.Work.WithConn(ctx, func(conn *pgx.Conn, direct bool) { c.session(conn.PgConn(), direct, poll) })
}

func (c *diagnosis) session(session *pgconn.PgConn, direct bool, poll time.Duration) {
	c.version(session.ParameterStatus("server_version"))
	if direct {
		c.pass("pooler", "the connection is direct, so notifications wake the workers")
	} else {
		c.add("pooler", transport.SeverityInfo, "the connection goes through a pooler, which passes on no notifications",
			fmt.Sprintf("a job can wait for %s before an idle worker starts it", poll), "lower postgres.poll, or connect the workers directly")
	}
	c.encryption(session.Conn())
}

func (c *diagnosis) version(version string) {
	var major int
	_, err := fmt.Sscanf(version, "%d", &major)
	if err == nil && major < oldestVersion {
		c.add("version", transport.SeverityWarning, "PostgreSQL "+version, "this version is not supported", fmt.Sprintf("upgrade to PostgreSQL %d or newer", oldestVersion))
		return
	}
	c.pass("version", "PostgreSQL "+version)
}

func (c *diagnosis) encryption(conn net.Conn) {
	_, encrypted := conn.(*tls.Conn)
	remote, isTCP := conn.RemoteAddr().(*net.TCPAddr)
	config := c.db.Work.Pool().Config().ConnConfig.TLSConfig
	verified := config != nil && (!config.InsecureSkipVerify || config.VerifyPeerCertificate != nil || config.VerifyConnection != nil)
	const fix = "add sslmode=verify-full to the URL, or a tls section to the transport"
	switch {
	case encrypted && verified:
		c.pass("tls", "the connection is encrypted, and the server's certificate is verified")
	case !isTCP || remote.IP.IsLoopback():
		c.pass("tls", "the connection stays on this machine")
	case encrypted:
		c.add("tls", transport.SeverityInfo, "the server's certificate is not verified", "another host could pose as the database", fix)
	default:
		c.add("tls", transport.SeverityInfo, "the connection is not encrypted", "jobs can be read on the network", fix)
	}
}

func (c *diagnosis) permissions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	var err error
	for _, part := range c.parts {
		if err == nil {
			err = pgsql.Verify(ctx, c.db.Work, part)
		}
	}
	if setuperr.Is(err) {
		c.add("permissions", transport.SeverityError, err.Error(), "workers cannot start", "prepare the database as docs/reference/postgres.md describes")
		return nil
	}
	if err == nil {
		c.pass("permissions", "the tables exist, and the user may read and write them")
	}
	return err
}

const selectDurability = `SELECT current_setting('fsync')::bool, current_setting('full_page_writes')::bool, current_setting('synchronous_commit'),
	pg_is_in_recovery(), current_setting('transaction_read_only')::bool,
	ARRAY(SELECT c.oid::regclass::text FROM pg_class c WHERE ` + broker.IsOurs + ` AND relpersistence <> 'p' ORDER BY 1),
	current_setting('synchronous_standby_names') = '' AND EXISTS (SELECT FROM pg_stat_replication r
		WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = r.pid AND slot_type = 'logical'))`

func (c *diagnosis) durability(ctx context.Context) error {
	var fsync, fullPages, standby, readOnly, asyncStandby bool
	var commit string
	var unlogged []string
	err := c.read(ctx, pgsql.Exec(selectDurability, c.db.Schema, c.tables).
		Into(&fsync, &fullPages, &commit, &standby, &readOnly, &unlogged, &asyncStandby))
	if err != nil {
		return err
	}
	switch {
	case standby:
		c.add("writable", transport.SeverityError, "the server is a standby", "nothing can be written", "connect to the primary; with several hosts in the URL, add target_session_attrs=read-write")
	case readOnly:
		c.add("writable", transport.SeverityError, "default_transaction_read_only is on", "nothing can be written", "turn it off; a provider may have set it because the disk is full")
	}
	before := len(c.findings)
	if !fsync {
		c.add("durability", transport.SeverityDataLoss, "fsync is off", "a power failure can corrupt the database", "ALTER SYSTEM SET fsync = on, then reload")
	}
	if !fullPages {
		c.add("durability", transport.SeverityWarning, "full_page_writes is off",
			"a power failure can corrupt the database, unless its storage writes whole pages atomically", "ALTER SYSTEM SET full_page_writes = on, then reload")
	}
	if commit == "off" {
		c.add("durability", transport.SeverityDataLoss, "synchronous_commit is off",
			"a crash of the server can lose the latest jobs of an application's own transactions; workers and publishers turn it on for theirs",
			"set synchronous_commit = on for the database or the user")
	}
	for _, table := range unlogged {
		c.add("durability", transport.SeverityDataLoss, "the table "+table+" is unlogged", "a crash or a failover empties it", "ALTER TABLE "+table+" SET LOGGED")
	}
	if len(c.findings) == before {
		c.pass("durability", "fsync and full_page_writes are on, and synchronous_commit is "+commit)
	}
	if asyncStandby {
		c.add("replication", transport.SeverityInfo, "the standbys are asynchronous", "a failover can lose the latest commits", "set synchronous_standby_names")
	}
	return nil
}

// partsOf returns the parts of the schema that a queue needs.
func partsOf(b core.Binding) []pgsql.Part {
	if b.IsKeyed() {
		return []pgsql.Part{pgsql.Queues, pgsql.Keys}
	}
	return []pgsql.Part{pgsql.Queues}
}
