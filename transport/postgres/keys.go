package postgres

import (
	"context"
	"crypto/sha256"
	"embed"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// A filed job has its due_at moved shiftDays into the past, between filedFrom and filedUntil. See the migration
// 012_keys.sql.
const (
	shiftDays = 365_000

	shift      = `interval '8760000 hours'`
	filedFrom  = `timestamptz '1000-01-01 00:00+00'`
	filedUntil = `timestamptz '1500-01-01 00:00+00'`

	// realDueAt is the due time of a row, whether or not it is filed.
	realDueAt = `CASE WHEN due_at >= ` + filedFrom + ` AND due_at < ` + filedUntil + ` THEN due_at + ` + shift + ` ELSE due_at END`

	// firstTurn puts a key ahead of the others.
	firstTurn = `timestamptz 'epoch'`
)

//go:embed sql/keys_*.sql
var keyFiles embed.FS

// The header of each file documents its arguments.
var (
	publishFiled   = keyStatement("publish", "add")
	fileRows       = keyStatement("file", "add")
	selectUnfiled  = keyStatement("unfiled")
	chooseKeys     = keyStatement("choose")
	claimFromKeys  = keyStatement("claim")
	lockUntidyKeys = keyStatement("tidy_lock")
	tidyKeys       = keyStatement("tidy")
	recoverClaims  = keyStatement("recover")
	pollKeys       = keyStatement("poll")
	selectBacklogs = keyStatement("backlogs")
	selectBlocked  = keyStatement("blocked")
	countKeys      = keyStatement("counts")
	selectHeld     = keyStatement("held")
)

// keyStatement joins the named files, and fills in the parts that they share.
func keyStatement(names ...string) string {
	var sql string
	for _, name := range names {
		text, err := keyFiles.ReadFile("sql/keys_" + name + ".sql")
		if err != nil {
			panic(err)
		}
		sql += string(text)
	}
	return strings.NewReplacer(
		"{shift}", shift, "{filed_from}", filedFrom, "{filed_until}", filedUntil, "{first_turn}", firstTurn,
		"{each_level}", eachLevel, "{row_columns}", rowColumns, "{sample_percent}", samplePercent("$4", "$5"),
		"{unfiled_ranges}", `(VALUES ('-infinity', `+filedFrom+` - interval '1 microsecond'), (`+filedUntil+`, 'infinity')) AS unfiled (low, high)`,
	).Replace(sql)
}

// dueTime returns the due time of a row, whether or not it is filed.
func (p position) dueTime() time.Time {
	due := p.due.Time.UTC()
	if due.Year() >= 1000 && due.Year() < 1500 {
		return due.AddDate(0, 0, shiftDays)
	}
	return p.due.Time
}

// keyID is the id of a row of consumer_job_keys.
type keyID = [16]byte

func idOfKey(queue string, level int16, key string) keyID {
	sum := sha256.Sum256([]byte(queue + "\x00" + string(rune('0'+rank(level))) + key))
	return keyID(sum[:16])
}

// filing finds the keys of some jobs, for a statement that ends with keys_add.sql.
type filing struct {
	binding *core.Binding
	seen    map[keyID]bool

	// These have one element for each key.
	ids    []keyID
	keys   []string
	levels []int16
}

// add returns the key id of a message, and the priority under which it is filed.
func (f *filing) add(ctx context.Context, d *core.Delivery, level int16) (pgtype.UUID, int16, error) {
	key, _, err := f.binding.KeyOf(ctx, d)
	if err != nil {
		return pgtype.UUID{}, level, err
	}
	if f.binding.Priority != core.PriorityLevels {
		level = 0
	}
	id := idOfKey(f.binding.Queue, level, key)
	if !f.seen[id] {
		if f.seen == nil {
			f.seen = map[keyID]bool{}
		}
		f.seen[id] = true
		f.ids = append(f.ids, id)
		f.keys = append(f.keys, key)
		f.levels = append(f.levels, level)
	}
	return pgtype.UUID{Bytes: id, Valid: true}, level, nil
}

// statement takes the arguments from $5 on.
func (f *filing) statement(sql string, args ...any) pgsql.Statement {
	return pgsql.Exec(sql, append([]any{f.binding.Queue, f.ids, f.keys, f.levels}, args...)...)
}

// filingInsert is insertStatement for a keyed queue. If a key cannot be found now, it leaves all jobs to the intake.
func filingInsert(ctx context.Context, b *core.Binding, msgs []core.Message) pgsql.Statement {
	bodies, priorities, delays := columnsOf(msgs)
	keyIDs := make([]pgtype.UUID, len(msgs))
	f := filing{binding: b}
	for i, m := range msgs {
		if m.Delay > 0 {
			continue
		}
		var err error
		keyIDs[i], priorities[i], err = f.add(ctx, &core.Delivery{Body: m.Body}, priorities[i])
		if err != nil {
			return insertStatement(b.Queue, msgs)
		}
	}
	return f.statement(publishFiled, bodies, priorities, delays, keyIDs, b.Ordering == core.OrderingKey)
}

// tidy returns the statements that delete those of some keys that have no job. With the probability share they also
// advance from_at of the others. nil stands for the keys of chooseKeys. removed counts the keys that have left the turns.
func tidy(ids []keyID, share float64, removed *int64) []pgsql.Statement {
	return []pgsql.Statement{pgsql.Exec(lockUntidyKeys, ids, share), pgsql.Exec(tidyKeys).Into(removed)}
}
