package pgstore

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// maxNameBytes lets two names fit into an index entry of 2,700 bytes, even if each of their bytes is escaped.
const maxNameBytes = 300

// storedName returns what stands for an id, process or other name in an indexed column. A long name is
// cut, and ends with its hash. That form stands for itself, so a caller can pass it back.
func storedName(name string) string {
	if len(name) > maxNameBytes {
		hash := sha256.Sum256([]byte(name))
		name = strings.ToValidUTF8(name[:maxNameBytes/2], "") + "…" + hex.EncodeToString(hash[:])
	}
	return pgsql.Text(name)
}

func storedNames(names []string) []string {
	stored := make([]string, len(names))
	for i, name := range names {
		stored[i] = storedName(name)
	}
	return stored
}

// longID returns the column long_id, which is empty unless storedName has cut the id.
func longID(id string) string {
	if len(id) <= maxNameBytes {
		return ""
	}
	return pgsql.Text(id)
}

// slotOf returns the slot in the key of one of an id's records.
func slotOf(id, key string) int32 {
	slot, _ := strconv.ParseInt(strings.TrimPrefix(key[len(id):], storage.SlotSeparator), 10, 32) // the first has none
	return int32(slot)
}

// keyOf returns the key of a row, given coalesce(long_id, id).
func keyOf(storedID string, slot int32) string {
	id := pgsql.FromText(storedID)
	if slot == 0 {
		return id
	}
	return id + storage.SlotSeparator + strconv.Itoa(int(slot))
}

// rowKeys are primary keys of consumer_tracking_jobs, as the arguments of a statement.
type rowKeys struct {
	ids   []string
	slots []int32
}

func (k *rowKeys) add(storedID string, slot int32) {
	k.ids, k.slots = append(k.ids, storedID), append(k.slots, slot)
}

func (k *rowKeys) addKey(key string) {
	id := storage.IDOf(key)
	k.add(storedName(id), slotOf(id, key))
}

// jobAt is a FROM item named found, with some columns of the row with the key (k.id, k.slot). Its LIMIT
// forces one index lookup for each key. A join could read the whole table instead.
func jobAt(columns string) string {
	return "LATERAL (SELECT " + columns + " FROM {schema}.consumer_tracking_jobs WHERE id = k.id AND slot = k.slot LIMIT 1) found"
}

// entryAt is jobAt for the row that has the entry of k.id. It is named first.
func entryAt(columns string) string {
	return "LATERAL (SELECT " + columns + " FROM {schema}.consumer_tracking_jobs WHERE id = k.id AND slot = 0 LIMIT 1) first"
}

// orNull returns nil for the zero time.
func orNull(at *time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return at
}
