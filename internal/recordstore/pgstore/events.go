package pgstore

import (
	"context"
	"regexp"
	"strconv"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	eventPage = 4 // One read takes this many rows of the log.
	// endOfRow is the offset that follows all events of a row.
	endOfRow = 999_999_999
)

// eventIDPattern is the position of a row of the log, and the event's offset in that row.
var eventIDPattern = regexp.MustCompile(`^(\d{1,18})-(\d{1,9})$`)

func eventID(position int64, offset int) string {
	return strconv.FormatInt(position, 10) + "-" + strconv.Itoa(offset)
}

const (
	lastEvents = "(SELECT * FROM {schema}.consumer_tracking_events ORDER BY position DESC LIMIT 1) last"

	// selectEvents leaves out the row $1 with $2, because the reader has had all of it.
	selectEvents = `SELECT position, previous, events FROM {schema}.consumer_tracking_events
		WHERE position >= $1 AND (position > $1 OR NOT $2) ORDER BY position LIMIT $3`
)

// Events implements recordstore.Backend.
func (s *Store) Events(ctx context.Context, after string) (events []jobrecord.Event, next string, err error) {
	if after == "" {
		next, err = s.endOfEvents(ctx)
		return nil, next, err
	}
	parts := eventIDPattern.FindStringSubmatch(after)
	if parts == nil {
		return nil, "", recordstore.ErrBadPosition
	}
	from, _ := strconv.ParseInt(parts[1], 10, 64) // The pattern allows only digits.
	offset, _ := strconv.Atoi(parts[2])
	hasWholeRow := offset == endOfRow

	var position, previous int64
	var data []byte
	next = after
	query := pgsql.Exec(selectEvents, from, hasWholeRow, int64(eventPage))
	_, err = s.collect(ctx, eachRow(query, []any{&position, &previous, &data}, func() {
		continues := position == from || (hasWholeRow && previous == from)
		if next == after && !continues {
			events = append(events, jobrecord.Event{Name: recordstore.EventGap})
		}
		for i, event := range decodeEvents(data) {
			event.ID = eventID(position, i)
			if position != from || i > offset {
				events = append(events, event)
			}
		}
		next = eventID(position, endOfRow)
	}))
	if err != nil {
		return nil, "", err
	}
	return events, next, nil
}

func (s *Store) endOfEvents(ctx context.Context) (id string, err error) {
	var position int64
	for hasMore := true; hasMore && err == nil; {
		hasMore, err = s.collect(ctx, pgsql.Exec("SELECT position FROM "+lastEvents).Into(&position))
	}
	return eventID(position, endOfRow), err
}
