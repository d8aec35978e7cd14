package pgstore

import (
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// slotOf returns the slot in a record's key.
func slotOf(key string) int32 {
	_, suffix, _ := strings.Cut(key, jobrecord.SlotSeparator)
	slot, _ := strconv.ParseInt(suffix, 10, 32) // The first record of an id has none.
	return int32(slot)
}

// keyOf returns the key of a row, given coalesce(long_id, id).
func keyOf(storedID string, slot int32) string {
	id := pgsql.FromText(storedID)
	if slot == 0 {
		return id
	}
	return id + jobrecord.SlotSeparator + strconv.Itoa(int(slot))
}

// rowKeys are primary keys of the records, as the arguments of a statement. Each belongs to an entry of a write.
type rowKeys struct {
	entries []int32
	ids     []string
	slots   []int32
}

func (k *rowKeys) add(entry int32, storedID string, slot int32) {
	k.entries = append(k.entries, entry)
	k.ids = append(k.ids, storedID)
	k.slots = append(k.slots, slot)
}

func (k *rowKeys) isEmpty() bool { return len(k.ids) == 0 }

// acceptedKeys is a FROM item named k with the rowKeys in $1 to $3.
const acceptedKeys = "(SELECT * FROM unnest($1::int[], $2::text[], $3::int[]) WITH ORDINALITY keys (entry, id, slot, n) WHERE " + accepted + ") k"

func (k *rowKeys) statement(sql string, more ...any) pgsql.Statement {
	return pgsql.Exec(sql, append([]any{k.entries, k.ids, k.slots}, more...)...)
}

func fromTexts(stored []string) []string {
	for i, text := range stored {
		stored[i] = pgsql.FromText(text)
	}
	return stored
}
