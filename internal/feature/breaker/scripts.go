package breaker

import (
	"context"
	"embed"
	"encoding/json"
	"strconv"

	"github.com/goconsumer/consumer/internal/state"
)

//go:embed lua/*.lua
var sources embed.FS

var syncScript = state.LoadScript(sources, "sync")

// scripts is the store on Redis.
type scripts struct {
	*state.Store
	key string
}

// newScripts has the by setting in its key, because it gives the keys their meaning.
func newScripts(s *state.Store, process, by string) scripts {
	return scripts{s, "breaker:1:{" + process + "}:" + by}
}

// keyMark starts each field, because the store has no field with an empty name.
const keyMark = "k"

func (s scripts) sync(ctx context.Context, cursor int64, writes []write) (changes, error) {
	args := []string{strconv.FormatInt(cursor, 10)}
	for _, w := range writes {
		args = append(args, keyMark+w.key, strconv.FormatInt(w.expected, 10), strconv.Itoa(roomFor(w.record)),
			strconv.FormatInt(int64(w.record.storedUntil()), 10), w.record.text())
	}
	replies, err := s.Run(ctx, syncScript, state.Call{Key: s.key, Args: args})
	if err != nil {
		return changes{}, err
	}
	c := changes{now: instant(number(replies[0])), cursor: cursor, outcomes: []outcome(replies[1]), records: map[string]stored{}}
	for rest := replies[2:]; len(rest) >= 3; rest = rest[3:] {
		r := stored{revision: number(rest[1])}
		_ = json.Unmarshal([]byte(rest[2]), &r.record) // a record that cannot be read counts as closed
		c.records[rest[0][len(keyMark):]] = r
		c.cursor = max(c.cursor, r.revision)
	}
	return c, nil
}

func number(text string) int64 {
	n, _ := strconv.ParseFloat(text, 64)
	return int64(n)
}
