package pgsql

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// SQLSTATE codes that callers act on.
const (
	CodeReadOnly     = "25006"
	CodeNoSchema     = "3F000"
	CodeNoPermission = "42501"
	CodeNoTable      = "42P01"
	CodeNoObject     = "42704"
	CodeDiskFull     = "53100"

	CodeTooManyConnections = "53300"
	CodeLockTimeout        = "55P03"
	CodeDeadlock           = "40P01"
	CodeIdleTimeout        = "25P03"
	CodeTerminated         = "57P01"
)

const migrateAdvice = "create the tables with `consumer db migrate`, or in Go with the driver's Migrate"

var errNotMigrated = errors.New("a migration is missing")

var errSchemaClosed = errors.New("the user may not use the schema of the tables")

const policyAdvice = "run ALTER TABLE ... DISABLE ROW LEVEL SECURITY on the consumer_ tables, or give the user BYPASSRLS"

var errVersionHidden = errors.New("row-level security hides the rows of " + VersionTable + " from this user: " + policyAdvice)

type serverError interface {
	error
	SQLState() string
}

// Code returns the SQLSTATE of an error, or "" if the server did not send it.
func Code(err error) string {
	refusal, ok := errors.AsType[serverError](err)
	if !ok {
		return ""
	}
	return refusal.SQLState()
}

// IsRefusal reports whether the server has rejected a statement, and so has not committed its transaction.
// After any other error, that is unknown.
func IsRefusal(err error) bool {
	code := Code(err)
	return code != "" && !strings.HasPrefix(code, "08") && !strings.HasPrefix(code, "57")
}

// NeedsOperator reports whether an error lasts until someone corrects the URL, the schema or a grant.
func NeedsOperator(err error) bool {
	switch Code(err) {
	case CodeNoSchema, CodeNoPermission, CodeNoTable,
		"28000", "28P01", // the login is refused
		"3D000": // no such database
		return true
	case "08P01": // any error of PgBouncer
		return secret.IsRefused(err)
	}
	return false
}

// Remedy says how to end an error of the server, or returns "".
func Remedy(err error) string {
	if errors.Is(err, errNotMigrated) {
		return migrateAdvice
	}
	switch Code(err) {
	case CodeNoTable, CodeNoSchema: // The search path skips a schema without USAGE.
		return migrateAdvice + "; if they exist, grant the user USAGE on their schema"
	case CodeNoPermission:
		if strings.Contains(err.Error(), "row-level security") {
			return policyAdvice
		}
	case CodeReadOnly:
		return "connect to the primary server, and check default_transaction_read_only"
	case CodeTooManyConnections:
		return "close other connections, or raise max_connections or the role's CONNECTION LIMIT"
	}
	return ""
}

// Explain adds the remedy to an error of the server. Explain of nil is nil.
func Explain(err error) error {
	remedy := Remedy(err)
	if remedy == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, remedy)
}
