package snapshot

import (
	"encoding/json/v2"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/testenv"
)

// formatTable returns headers or arguments as JSON. It refuses the types that parseTable would not restore.
func formatTable(t *testing.T, table map[string]any) string {
	for name, value := range table {
		switch value.(type) {
		case string, bool, int64, float64: // The management API reports integers as JSON numbers.
		default:
			t.Fatalf("%s is a %T, which a snapshot cannot hold", name, value)
		}
	}
	text, err := json.Marshal(table, json.Deterministic(true))
	testenv.Must(t, err)
	return string(text)
}

func parseTable(t *testing.T, text string) amqp.Table {
	var table amqp.Table
	testenv.Must(t, json.Unmarshal([]byte(text), &table))
	for name, value := range table {
		number, isNumber := value.(float64)
		if isNumber {
			table[name] = int64(number)
		}
	}
	return table
}
