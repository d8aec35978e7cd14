package redisstore

import (
	"github.com/goconsumer/consumer/tracking/internal/codec"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

func logLayout(c *codec.Codec, l *storage.LogLine) {
	codec.Times(c, &l.Time)
	codec.Ints(c, &l.Attempt)
	codec.Texts(c, &l.Text)
}

func eventsLayout(c *codec.Codec, events *[]storage.Event) {
	codec.Items(c, events, eventLayout)
}

func eventLayout(c *codec.Codec, e *storage.Event) {
	codec.Texts(c, &e.Name, &e.JobID, &e.Process, &e.Type, &e.State, &e.Error)
	codec.Ints(c, &e.Attempt, &e.Progress)
	codec.Times(c, &e.Time)
}
