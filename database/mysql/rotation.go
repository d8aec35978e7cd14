package mysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/go-sql-driver/mysql"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// deniedNumbers are the errors for a missing privilege on a database, a table and a column.
var deniedNumbers = []uint16{1044, 1142, 1143}

type connectHook = func(context.Context, *mysql.Config) error

// rotatingConnector replaces its connections if one is denied a statement, and their login has changed.
type rotatingConnector struct {
	driver.Connector
	logIn        connectHook
	rotation     *secret.Rotation
	replacements atomic.Int64
}

// newRotatingConnector leaves Connector to its caller, who needs beforeConnect for it.
func newRotatingConnector(logIn connectHook) *rotatingConnector {
	c := &rotatingConnector{logIn: logIn}
	c.rotation = secret.NewRotation(c.currentLogin, func() { c.replacements.Add(1) })
	return c
}

func (c *rotatingConnector) currentLogin(ctx context.Context) (secret.Login, error) {
	var config mysql.Config
	err := c.logIn(ctx, &config)
	return secret.Login{User: config.User, Password: config.Passwd}, err
}

func (c *rotatingConnector) beforeConnect(ctx context.Context, config *mysql.Config) error {
	err := c.logIn(ctx, config)
	if err == nil {
		c.rotation.Use(secret.Login{User: config.User, Password: config.Passwd})
	}
	return err
}

func (c *rotatingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	replacements := c.replacements.Load()
	opened, err := c.Connector.Connect(ctx)
	complete, isComplete := opened.(driverConn)
	if !isComplete {
		return opened, err
	}
	return &rotatingConn{driverConn: complete, connector: c, replacements: replacements}, nil
}

// driverConn has the optional interfaces that go-sql-driver/mysql implements.
type driverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

type rotatingConn struct {
	driverConn
	connector *rotatingConnector
	// replacements is the connector's count from before the login.
	replacements int64
}

func (c *rotatingConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	statement, err := c.driverConn.PrepareContext(ctx, query)
	c.noteError(ctx, err)
	return statement, err
}

func (c *rotatingConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.driverConn.ExecContext(ctx, query, args)
	c.noteError(ctx, err)
	return result, err
}

func (c *rotatingConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.driverConn.QueryContext(ctx, query, args)
	c.noteError(ctx, err)
	return rows, err
}

func (c *rotatingConn) ResetSession(ctx context.Context) error {
	if c.replacements != c.connector.replacements.Load() {
		return driver.ErrBadConn
	}
	return c.driverConn.ResetSession(ctx)
}

func (c *rotatingConn) noteError(ctx context.Context, err error) {
	reply, isReply := errors.AsType[*mysql.MySQLError](err)
	if isReply && slices.Contains(deniedNumbers, reply.Number) {
		c.connector.rotation.NoteDenial(ctx)
	}
}
