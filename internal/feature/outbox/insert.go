// Package outbox writes jobs to a table inside the application's transaction and relays the
// committed rows to their brokers.
//
// The relay keeps no position. It always reads the lowest ids that are visible and deletes
// what the broker confirmed, so a transaction that commits late cannot be skipped. An
// advisory lock per process keeps concurrent relays from reordering its rows.
package outbox

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	// table is also the name of the notification channel.
	table           = "consumer_outbox"
	rejectedTable   = "consumer_outbox_rejected"
	maxProcessBytes = 255
)

// Port is a core.PublishPort that inserts the jobs of one process in a transaction.
type Port struct {
	Tx      database.Tx
	Process string
}

// Publish inserts one row per message. After an error the transaction must be rolled back,
// so the error applies to all of them.
func (p Port) Publish(ctx context.Context, msgs []core.Message) []error {
	bodies := make([]string, len(msgs))
	for i, m := range msgs {
		bodies[i] = string(m.Body)
	}
	for from, to := range sqldb.Chunks(bodies) {
		if err := p.insert(ctx, msgs[from:to], bodies[from:to]); err != nil {
			return slices.Repeat([]error{core.NotStored(sqldb.Wrap("insert into the outbox", err))}, len(msgs))
		}
	}
	return nil
}

// insert runs in the application's session, so it cannot rely on any setting: the character
// set may lack some characters, and MySQL without strict mode truncates what does not fit.
func (p Port) insert(ctx context.Context, msgs []core.Message, bodies []string) error {
	if p.Tx.Dialect == sqldb.MySQL && len(p.Process) > maxProcessBytes {
		return fmt.Errorf("the process name is longer than %d bytes", maxProcessBytes)
	}
	text, encode := "?", func(s string) string { return s }
	if hasNonASCII(p.Process) || slices.ContainsFunc(bodies, hasNonASCII) {
		text, encode = p.Tx.Dialect.Base64Text(), func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	}
	args := make([]any, 0, 3*len(msgs))
	for i, m := range msgs {
		if !utf8.Valid(m.Body) {
			return fmt.Errorf("job %s is not valid UTF-8", m.ID)
		}
		delay := m.Delay.Milliseconds()
		if m.Delay%time.Millisecond > 0 {
			delay++
		}
		args = append(args, encode(p.Process), encode(bodies[i]), delay)
	}
	query := sqldb.Insert(table, []string{"process", "job", "delay_ms"}, text+","+text+",?", len(msgs))
	err := p.Tx.Exec(ctx, p.Tx.Dialect.Bind(query), args...)
	if err != nil && strings.Contains(err.Error(), "no parameter $1") {
		return fmt.Errorf("%w: Exec dropped the arguments: pass the ORM's underlying *sql.Tx to postgres.Tx (in Bun, tx.Tx)", err)
	}
	return err
}

func hasNonASCII(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
}

// Close does nothing: the application ends the transaction.
func (Port) Close(context.Context) error { return nil }
