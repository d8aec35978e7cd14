package recordstore

import (
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// EventsLayout is the stored form of the events of one write, without their ids.
func EventsLayout(c *codec.Codec, events *[]jobrecord.Event) {
	codec.Items(c, events, EventLayout)
}

// EventLayout is one element of EventsLayout.
func EventLayout(c *codec.Codec, e *jobrecord.Event) {
	codec.Texts(c, &e.Name, &e.JobID, &e.Process, &e.Type, &e.State, &e.Error)
	codec.Ints(c, &e.Attempt, &e.Progress)
	codec.Times(c, &e.Time)
}
