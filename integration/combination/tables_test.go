package combination

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// keyOfRow names a row of the state store as the model knows it from Redis. key is its column of that
// name, or else anything that tells it from the other rows.
func keyOfRow(table, key string) string {
	topic := strings.TrimPrefix(table, "consumer_")
	for prefix, feature := range map[string]string{
		"host": "fleet:", "fleet": "fleet:", "override": "fleet:", "history": "history:", "breakers": "breaker:", "reports": "waiting:",
		"unique": "{unique}:", "workflow": "{workflows}:" + strings.TrimPrefix(topic, "workflow_") + ":",
	} {
		if strings.HasPrefix(topic, prefix) {
			return feature + key
		}
	}
	return key
}

// valueOfRow starts with L for a lease, as on Redis.
func valueOfRow(row string, leased bool) string {
	if leased {
		return "L" + row
	}
	return row
}

var keyField = regexp.MustCompile(`[{ ]Key:(\S+)`)

// keysOfSnapshot translates the snapshot of a store with tables.
func keysOfSnapshot(snapshot map[string]string) map[string]string {
	keys := map[string]string{}
	for name, row := range snapshot {
		table, key, _ := strings.Cut(name, " ")
		match := keyField.FindStringSubmatch(row)
		if match != nil {
			key = match[1]
		}
		keys[keyOfRow(table, key)] = valueOfRow(row, table == "consumer_keys" && strings.Contains(row, " Done:false "))
	}
	return keys
}

// keysOfTables reads the rows that have not expired.
func keysOfTables(db testsql.DB) map[string]string {
	var selects []string
	for _, table := range pgsql.State.Tables() {
		selects = append(selects, fmt.Sprintf(`SELECT concat_ws(' ', '%s', coalesce(r->>'key', md5(r::text)), r) FROM %[1]s t, to_jsonb(t) r
			WHERE ((r->>'expires_at')::timestamptz <= now()) IS NOT TRUE`, table))
	}
	keys := map[string]string{}
	for _, line := range db.Column(strings.Join(selects, " UNION ALL ")) {
		fields := strings.SplitN(line, " ", 3)
		table, key, row := fields[0], fields[1], fields[2]
		keys[keyOfRow(table, key)] = valueOfRow(row, table == "consumer_keys" && strings.Contains(row, `"done": false`))
	}
	return keys
}
