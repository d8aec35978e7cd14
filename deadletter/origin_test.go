package deadletter_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

var (
	forEnvelopes = core.Parser{Queue: "q"}
	withDefault  = core.Parser{Queue: "q", DefaultJobType: "plain"}
	withDecoder  = core.Parser{Queue: "q", Decoder: core.DecoderFunc(func(context.Context, *core.Origin) (*core.Job, error) { return nil, nil })}
)

// stored returns the entry that a store makes of a record.
func stored(r core.DeadRecord) *deadletter.Entry {
	r.Queue, r.Reason, r.At = "q", jobrun.ReasonMalformed, time.Unix(1, 0)
	return deadletter.Read(deadletter.Append(nil, &r))
}

func TestAMessageWithoutAJobIsReplayedOnlyToAProcessThatCanReadIt(t *testing.T) {
	t.Parallel()
	undecoded := core.DeadRecord{Job: core.Undecoded(&core.Origin{Body: []byte("text")}, "a")}
	for i, c := range []struct {
		record core.DeadRecord
		target core.Parser
		want   string // the job's type; "" = not replayed
	}{
		{record: core.DeadRecord{Raw: []byte("text")}, target: forEnvelopes},
		{record: core.DeadRecord{Raw: []byte("text")}, target: withDefault, want: "plain"},
		{record: core.DeadRecord{Raw: []byte("\xff")}, target: withDefault},
		{record: core.DeadRecord{Raw: []byte("\xff")}, target: withDecoder, want: core.TypeUndecoded},
		{record: undecoded, target: forEnvelopes},
		{record: undecoded, target: withDefault, want: "plain"},
		{record: undecoded, target: withDecoder, want: core.TypeUndecoded},
		{record: undecoded, want: core.TypeUndecoded},
		{record: core.DeadRecord{Job: &core.Job{Type: "t"}}, target: withDecoder, want: "t"},
	} {
		entry := stored(c.record)
		got := entry.For(c.target)
		if (got.Err != nil) != (c.want == "") || (got.Err == nil && (got.Record.Job.Type != c.want || got.Record.Job.ID != entry.ID)) {
			t.Errorf("case %d: got %+v, %v", i, got.Record.Job, got.Err)
		}
	}
}

func TestARecordWithoutAJobKeepsKeyHeadersAndANullBody(t *testing.T) {
	t.Parallel()
	ids := map[string]bool{}
	for i, body := range [][]byte{nil, {}, []byte("\xff"), []byte("\xff")} {
		origin := &core.Origin{Body: body, Key: "k", Headers: core.Fields{{Name: "n", Value: fmt.Append(nil, i)}}}
		entry := stored(core.DeadRecord{Raw: body, Origin: origin})
		job := entry.For(withDecoder).Record.Job
		got := job.Origin()
		if got.Key != "k" || got.Route != "q" || got.Headers.Text("n") != fmt.Sprint(i) || ids[job.ID] {
			t.Errorf("got %s", job.Append(nil))
		}
		if original := entry.Original(); string(original) != string(body) || (original == nil) != (body == nil) {
			t.Errorf("the original is %#v, want %#v", original, body)
		}
		ids[job.ID] = true
	}
}
