package redisstore

import (
	"reflect"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Later releases must still read these values, and earlier ones must read what this one writes.
func TestLogLinesAndEventsKeepFormatVersion1(t *testing.T) {
	at := time.UnixMicro(3).UTC()
	checkLayout(t, "\x01\x06\x04\x02t", jobrecord.LogLine{Time: at, Attempt: 2, Text: "t"}, logLayout)
	event := jobrecord.Event{Name: "n", JobID: "j", Process: "p", Type: "t", State: "s", Error: "e", Attempt: 1, Progress: 2, Time: at}
	checkLayout(t, "\x01\x02"+"\x02n\x02j\x02p\x02t\x02s\x02e\x02\x04\x06", []jobrecord.Event{event}, recordstore.EventsLayout)
}

func checkLayout[T any](t *testing.T, stored string, value T, layout func(*codec.Codec, *T)) {
	t.Helper()
	var read T
	err := codec.Decode(stored, &read, layout)
	written := codec.Encode(nil, &value, layout)
	if err != nil || !reflect.DeepEqual(read, value) || string(written) != stored {
		t.Errorf("read %+v with the error %v, and wrote %q", read, err, written)
	}
}
