package postgres

import (
	"context"
	"embed"
	"maps"
	"strings"
	"time"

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

	// givenKey is the row of the key given.id. An open snapshot keeps all its versions, of which the current one is usually
	// the last in the index. The range makes the scan run backwards, whereas the planner drops the order of an equality.
	givenKey = `LATERAL (SELECT ctid, * FROM {schema}.consumer_job_keys WHERE id BETWEEN given.id AND given.id ORDER BY id DESC LIMIT 1)`

	// turnSpans are the ranges from start.turn_at on in which a key can have its turn; see turnFloor.
	turnSpans = `LATERAL (SELECT * FROM (VALUES (start.turn_at, ` + firstTurn + `), (greatest(start.turn_at, @floor::timestamptz), 'infinity')) spans (low, high)
		WHERE low <= high) span`
)

//go:embed sql/keys_*.sql
var keyFiles embed.FS

// The header of each file documents its arguments.
var (
	publishFiled   = parseNamed(keyStatement("find", "publish", "add"))
	fileRows       = parseNamed(keyStatement("find", "file", "add"))
	selectUnfiled  = keyStatement("unfiled")
	chooseKeys     = parseNamed(keyStatement("choose"))
	claimFromKeys  = parseNamed(keyStatement("claim"))
	lockUntidyKeys = parseNamed(keyStatement("tidy_lock"))
	tidyKeys       = keyStatement("tidy")
	recoverClaims  = keyStatement("recover")
	pollKeys       = parseNamed(keyStatement("poll"))
	selectFloor    = parseNamed(keyStatement("floor"))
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
		"{given_key}", givenKey, "{turn_spans}", turnSpans,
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

// filing collects the keys of some jobs, for a statement that starts with keys_find.sql.
type filing struct {
	binding   *core.Binding
	positions map[keyID]int32

	// These have one element for each key.
	ids    []keyID
	keys   []string
	levels []int16
}

// add returns the position of a message's key, which starts at 1, and the priority under which it is filed.
func (f *filing) add(ctx context.Context, d *core.Delivery, level int16) (int32, int16, error) {
	key, _, err := f.binding.KeyOf(ctx, d)
	if err != nil {
		return 0, level, err
	}
	if f.binding.Priority != core.PriorityLevels {
		level = 0
	}
	id := idOfKey(f.binding.Queue, level, key)
	if f.positions[id] == 0 {
		if f.positions == nil {
			f.positions = map[keyID]int32{}
		}
		f.ids = append(f.ids, id)
		f.keys = append(f.keys, key)
		f.levels = append(f.levels, level)
		f.positions[id] = int32(len(f.ids))
	}
	return f.positions[id], level, nil
}

// statement adds the arguments of keys_find.sql and keys_add.sql to args.
func (f *filing) statement(sql namedSQL, args arguments) pgsql.Statement {
	isOrdered := f.binding.Ordering == core.OrderingKey
	generation := firstGeneration(time.Now())
	var lowestIDs, highestIDs, newIDs []keyID
	for _, id := range f.ids {
		lowestIDs = append(lowestIDs, lowestID(id))
		highestIDs = append(highestIDs, highestID(id))
		if !isOrdered {
			id = inGeneration(id, generation)
		}
		newIDs = append(newIDs, id)
	}
	maps.Copy(args, arguments{
		"queue": f.binding.Queue, "is_ordered": isOrdered, "keys": f.keys, "key_priorities": f.levels,
		"lowest_ids": lowestIDs, "highest_ids": highestIDs, "new_ids": newIDs,
	})
	return sql.with(args)
}

// filingInsert is insertStatement for a keyed queue. If a key cannot be found now, it leaves all jobs to the intake.
func filingInsert(ctx context.Context, b *core.Binding, msgs []core.Message) pgsql.Statement {
	bodies, priorities, delays := columnsOf(msgs)
	keyPositions := make([]int32, len(msgs))
	f := filing{binding: b}
	for i, m := range msgs {
		if m.Delay > 0 {
			continue
		}
		var err error
		keyPositions[i], priorities[i], err = f.add(ctx, &core.Delivery{Body: m.Body}, priorities[i])
		if err != nil {
			return insertStatement(b.Queue, msgs)
		}
	}
	return f.statement(publishFiled, arguments{"bodies": bodies, "priorities": priorities, "delay_micros": delays, "key_positions": keyPositions})
}

// tidy returns the statements that delete those of some keys that have no job. With the probability share they also
// advance from_at of the others. nil stands for the keys of chooseKeys. removed counts the keys that have left the turns.
func tidy(ids []keyID, share float64, removed *int64) []pgsql.Statement {
	return []pgsql.Statement{lockUntidyKeys.with(arguments{"key_ids": ids, "share": share}), pgsql.Exec(tidyKeys).Into(removed)}
}
