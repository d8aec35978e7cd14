package redisstore

import (
	"context"
	"math"
	"regexp"
	"strconv"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const (
	streamEntries = 2000   // writes that the stream keeps
	streamEvents  = 20_000 // events that it keeps, if its writes are large
	streamField   = "events"
	streamStart   = "0-0"
	streamPage    = 16
)

// redisEventID is a stream entry's id and the event's offset in that entry.
var redisEventID = regexp.MustCompile(`^(\d{1,18}-\d{1,18})-(\d{1,5})$`)

func endOfEntry(id string) string { return id + "-" + strconv.Itoa(math.MaxUint16) }

func (s *store) Events(ctx context.Context, after string) (events []jobrecord.Event, next string, err error) {
	if after == "" {
		last, err := s.client.XRevRangeN(ctx, s.prefix+keyEvents, "+", "-", 1).Result()
		if len(last) == 0 {
			return nil, endOfEntry(streamStart), err
		}
		return nil, endOfEntry(last[0].ID), nil
	}
	parts := redisEventID.FindStringSubmatch(after)
	if parts == nil {
		return nil, "", recordstore.ErrBadPosition
	}
	from := parts[1]
	offset, _ := strconv.Atoi(parts[2]) // the pattern allows only digits
	entries, err := s.client.XRangeN(ctx, s.prefix+keyEvents, from, "+", streamPage).Result()
	if len(entries) == 0 {
		return nil, after, err
	}
	if from != streamStart && entries[0].ID != from {
		events = append(events, jobrecord.Event{Name: recordstore.EventGap})
	}
	for _, entry := range entries {
		var batch []jobrecord.Event
		data, _ := entry.Values[streamField].(string)
		if err := codec.Decode(data, &batch, recordstore.EventsLayout); err != nil {
			continue // written in a later format
		}
		for i, event := range batch {
			if entry.ID != from || i > offset {
				event.ID = entry.ID + "-" + strconv.Itoa(i)
				events = append(events, event)
			}
		}
	}
	return events, endOfEntry(entries[len(entries)-1].ID), nil
}
