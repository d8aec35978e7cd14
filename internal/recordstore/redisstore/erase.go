package redisstore

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

var replaceEvents = loadScript("replace_events")

// EraseErrors starts again if another erasure has changed one of its entries meanwhile.
func (s *store) EraseErrors(ctx context.Context, ids recordstore.IDSet) error {
	stream := s.prefix + keyEvents
	for {
		entries, err := s.client.XRange(ctx, stream, "-", "+").Result()
		var args []any
		for _, entry := range entries {
			var events []jobrecord.Event
			data, _ := entry.Values[streamField].(string)
			unreadable := codec.Decode(data, &events, recordstore.EventsLayout)
			if unreadable == nil && ids.EraseErrors(events) {
				args = append(args, entry.ID, data, codec.Encode(nil, &events, recordstore.EventsLayout))
			}
		}
		if len(args) == 0 {
			return err
		}
		isComplete, err := replaceEvents.Run(ctx, s.client, []string{stream}, args...).Bool()
		if isComplete || err != nil {
			return err
		}
	}
}
