package pgsql

import (
	_ "embed"

	"github.com/goconsumer/consumer/internal/base/connlimit"
)

//go:embed sql/connection_limit.sql
var selectConnectionLimit string

// ConnectionUsage returns a query that reads how close the server is to refusing this user.
func ConnectionUsage(usage *connlimit.Usage) Statement {
	return Exec(selectConnectionLimit).Into(&usage.Setting, &usage.Allowed, &usage.Used, &usage.Ours)
}
