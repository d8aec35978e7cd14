package pgstore

import (
	"context"
	"regexp"
	"strconv"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/codec"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

const (
	eventPage = 32 // writes
	// endOfWrite is the offset that follows all events of a write.
	endOfWrite = 999_999_999
)

// eventIDPattern is the position of a write, and the event's offset in that write.
var eventIDPattern = regexp.MustCompile(`^(\d{1,18})-(\d{1,9})$`)

func eventID(position int64, offset int) string {
	return strconv.FormatInt(position, 10) + "-" + strconv.Itoa(offset)
}

// selectWrites starts at the reader's own write, because its absence shows a gap. With $2 it leaves out the events of that one.
const selectWrites = `SELECT position, number, CASE WHEN position > $1 OR NOT $2 THEN events END
	FROM {schema}.consumer_tracking_writes WHERE position >= $1 ORDER BY position LIMIT $3`

// Events implements storage.Backend.
func (s *Store) Events(ctx context.Context, after string) (events []storage.Event, next string, err error) {
	var position, number int64
	if after == "" {
		err = pgsql.Run(ctx, s.db, pgsql.Exec("SELECT position FROM "+lastWrite).Into(&position))
		return nil, eventID(position, endOfWrite), err
	}
	parts := eventIDPattern.FindStringSubmatch(after)
	if parts == nil {
		return nil, "", storage.ErrBadPosition
	}
	from, _ := strconv.ParseInt(parts[1], 10, 64) // digits
	offset, _ := strconv.Atoi(parts[2])

	var data []byte
	next, isFirst := after, true
	query := pgsql.Exec(selectWrites, from, offset == endOfWrite, int64(eventPage))
	err = pgsql.Run(ctx, s.db, eachRow(query, []any{&position, &number, &data}, func() {
		continues := position == from || from == 0 && number == 1
		if isFirst && !continues {
			events = append(events, storage.Event{Name: storage.EventGap})
		}
		written := decodeEvents(position, data)
		if position == from {
			written = written[min(offset+1, len(written)):]
		}
		events = append(events, written...)
		next, isFirst = eventID(position, endOfWrite), false
	}))
	if err != nil {
		return nil, "", err
	}
	return events, next, nil
}

// decodeEvents returns none for a later format.
func decodeEvents(position int64, data []byte) (events []storage.Event) {
	err := codec.Decode(string(data), &events, storage.EventsLayout)
	if err != nil {
		return nil
	}
	for i := range events {
		events[i].ID = eventID(position, i)
	}
	return events
}
