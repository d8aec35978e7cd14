package fleet

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// settingRow has no expiry, because hosts would not notice it. The limit is maxSettings.
type settingRow struct {
	Process   string    `db:"process,key"`
	Name      string    `db:"setting,key"`
	Value     int       `db:"value"`
	ChangedAt time.Time `db:"changed_at"`
}

func (r settingRow) isExpiredReset(now time.Time) bool {
	return r.Value == 0 && now.Sub(r.ChangedAt) > resetRetention
}

type revisionRow struct {
	Name      string    `db:"name,key"`
	ChangedAt time.Time `db:"changed_at"`
}

var (
	settingRows  = table.New[settingRow]("consumer_overrides")
	revisionRows = table.New[revisionRow]("consumer_override_revision")
)

func revisionIn(tx *table.Tx) string {
	row, found := revisionRows.Get(tx, revisionRow{Name: onlyRow})
	if !found {
		return ""
	}
	return strconv.FormatInt(row.ChangedAt.UnixMicro(), 10)
}

// advanceRevision returns a revision after both the current one and a given time, even if the clock has gone back.
func advanceRevision(tx *table.Tx, after time.Time) time.Time {
	row, _ := revisionRows.Get(tx, revisionRow{Name: onlyRow})
	candidates := []time.Time{tx.Now(), after.Add(time.Microsecond), row.ChangedAt.Add(time.Microsecond)}
	row.ChangedAt = slices.MaxFunc(candidates, time.Time.Compare)
	revisionRows.Put(tx, row)
	tx.Announce()
	return row.ChangedAt
}

type settingKey struct{ process, name string }

// readSettings needs no lock. It reads the revision first, so a change in between only leads to a further read.
func readSettings(tx *table.Tx) map[settingKey]settingRow {
	revisionRows.Load(tx, revisionRow{Name: onlyRow})
	stored := map[settingKey]settingRow{}
	for _, row := range settingRows.Scan(tx, table.Range{}) {
		stored[settingKey{process: row.Process, name: row.Name}] = row
	}
	return stored
}

func (s tables) readRevision(ctx context.Context) (string, error) {
	if !s.HasSQL() {
		return state.Query(ctx, s.Store, revisionIn)
	}
	changedAt, err := s.PollTime(ctx, "SELECT changed_at FROM {schema}.consumer_override_revision WHERE name = '"+onlyRow+"'")
	if err != nil || changedAt == nil {
		return "", err
	}
	return strconv.FormatInt(changedAt.UnixMicro(), 10), nil
}

func (s tables) readInstructions(ctx context.Context, known []setting) (_ instructions, restored int, _ error) {
	var stored map[settingKey]settingRow
	var revision string
	err := s.Update(ctx, func(tx *table.Tx) {
		if len(known) > 0 {
			settingRows.Lock(tx, onlyRow)
		}
		stored = readSettings(tx)
		restored = restoreSettings(tx, stored, known)
		revision = revisionIn(tx)
	})
	if err != nil {
		return instructions{}, 0, err
	}
	var settings []setting
	for _, row := range stored {
		settings = append(settings, setting{name: row.Name, process: row.Process, value: row.Value, changedAt: row.ChangedAt.UTC()})
	}
	return newInstructions(revision, settings), restored, nil
}

// restoreSettings writes the known settings that are newer than the stored ones, and adds them to stored.
func restoreSettings(tx *table.Tx, stored map[settingKey]settingRow, known []setting) (restored int) {
	for _, k := range known {
		key := settingKey{process: k.process, name: k.name}
		row := settingRow{Process: k.process, Name: k.name, Value: k.value, ChangedAt: k.changedAt.Truncate(time.Microsecond)}
		old, exists := stored[key]
		hasRoom := exists || (!row.isExpiredReset(tx.Now()) && len(stored) < maxSettings)
		if hasRoom && row.ChangedAt.After(old.ChangedAt) {
			stored[key] = row
			settingRows.Put(tx, row)
			advanceRevision(tx, row.ChangedAt)
			restored++
		}
	}
	return restored
}

func (s tables) writeSetting(ctx context.Context, name, process string, value int) error {
	fits, err := state.Query(ctx, s.Store, func(tx *table.Tx) bool {
		settingRows.Lock(tx, onlyRow)
		stored := readSettings(tx)
		for key, row := range stored {
			if row.isExpiredReset(tx.Now()) {
				settingRows.Delete(tx, row)
				delete(stored, key)
			}
		}
		old, exists := stored[settingKey{process: process, name: name}]
		if !exists && len(stored) >= maxSettings {
			return value == 0 // there is nothing to reset
		}
		settingRows.Put(tx, settingRow{Process: process, Name: name, Value: value, ChangedAt: advanceRevision(tx, old.ChangedAt)})
		return true
	})
	if err == nil && !fits {
		return tooManySettings()
	}
	return err
}
