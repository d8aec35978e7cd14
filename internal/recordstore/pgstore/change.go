package pgstore

import (
	_ "embed"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

//go:embed sql/append_change.sql
var appendChangeSQL string

var appendChange = withAccepted(appendChangeSQL)

// changeRow has the arguments for a write's row in consumer_tracking_changes.
type changeRow struct {
	// These have an element for each entry.
	events       [][]byte
	eventCounts  []int32
	workedMicros []int64

	// These have an element for each record that joins or leaves a list.
	entries, lists, deltas []int32

	// These describe the lists, which are numbered from 1.
	numbers                  map[jobrecord.Index]int32
	processes, types, states []string
}

// add takes the entries in the order of their numbers.
func (c *changeRow) add(change *recordstore.Change) {
	entry := int32(len(c.events) + 1)
	var count int32
	var worked int64
	for i := range change.Rows {
		row := &change.Rows[i]
		count += int32(len(row.Events))
		worked += row.Worked.Microseconds()
		if row.From != row.To {
			c.move(entry, row.From, -1)
			c.move(entry, row.To, 1)
		}
	}
	c.events = append(c.events, encodeEvents(change.Rows))
	c.eventCounts = append(c.eventCounts, count)
	c.workedMicros = append(c.workedMicros, worked)
}

func (c *changeRow) move(entry int32, list jobrecord.Index, delta int32) {
	if list == (jobrecord.Index{}) {
		return
	}
	if c.numbers[list] == 0 {
		c.processes = append(c.processes, pgrecord.Name(list.Process))
		c.types = append(c.types, pgrecord.Name(list.Type))
		c.states = append(c.states, list.State)
		if c.numbers == nil {
			c.numbers = map[jobrecord.Index]int32{}
		}
		c.numbers[list] = int32(len(c.states))
	}
	c.entries = append(c.entries, entry)
	c.lists = append(c.lists, c.numbers[list])
	c.deltas = append(c.deltas, delta)
}

func (c *changeRow) statement() pgsql.Statement {
	return pgsql.Exec(appendChange, c.events, c.eventCounts, c.workedMicros, c.entries, c.lists, c.deltas, c.processes, c.types, c.states)
}

// encodeEvents returns bytes that can be joined with those of other entries. They are never nil.
func encodeEvents(rows []recordstore.Row) []byte {
	const usualBytes = 160
	data := codec.Encode(make([]byte, 0, usualBytes), &rows, func(c *codec.Codec, rows *[]recordstore.Row) {
		for _, row := range *rows {
			for i := range row.Events {
				recordstore.EventLayout(c, &row.Events[i])
			}
		}
	})
	return data[len(codec.Header):]
}

// decodeEvents returns none for damaged bytes.
func decodeEvents(data []byte) (events []jobrecord.Event) {
	err := codec.Decode(codec.Header+string(data), &events, func(c *codec.Codec, events *[]jobrecord.Event) {
		for !c.AtEnd() && !c.Corrupt() {
			var event jobrecord.Event
			recordstore.EventLayout(c, &event)
			*events = append(*events, event)
		}
	})
	if err != nil {
		return nil
	}
	return events
}
