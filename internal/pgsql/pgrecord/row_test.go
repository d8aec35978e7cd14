package pgrecord

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// throughRows checks that the records of an entry come back from their rows, and returns those.
func throughRows(t *testing.T, id string, records ...jobrecord.Record) []Row {
	t.Helper()
	entry := &jobrecord.Entry{}
	for _, r := range records {
		entry.Records = append(entry.Records, &jobrecord.Edit{Record: r})
	}
	rows := Entry{ID: id}.AppendRows(nil, entry)
	back, err := jobrecord.Read(id, Rows{rows}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(back.Encode(), entry.Encode()) {
		t.Errorf("%q comes back as %q", entry.Encode(), back.Encode())
	}
	return rows
}

func TestAnOrdinaryRecordNeedsNoControl(t *testing.T) {
	at := time.Unix(1_700_000_000, 999)
	for _, state := range []jobrecord.State{"delayed", "complete", "dead", "discarded"} {
		only := jobrecord.Publish{Identity: jobrecord.Identity{Revision: 7}, Current: true, Finished: state.Finished(), RunAt: at}
		summary := jobrecord.Summary{Seq: 3, Process: "p", State: state, RunAt: at}
		row := throughRows(t, "id", jobrecord.Record{Summary: summary, Revision: 7, Publishes: []jobrecord.Publish{only}, Outstanding: []int64{}})[0]
		if row.Control != "" || row.Attempts != "" || row.LongID != "" || row.Shared || row.Removed || !row.HasMeta {
			t.Errorf("%s: the row is %+v", state, row)
		}
	}
}

func TestAnEntryKeepsItsBytes(t *testing.T) {
	const odd = "a\x00\xff"
	at := time.Unix(1_700_000_000, 123_000)
	long := strings.Repeat("é", maxNameBytes)
	rows := throughRows(t, long, jobrecord.Record{}, jobrecord.Record{
		Summary: jobrecord.Summary{
			Seq: 9, Process: long, Type: odd, State: "failed", Error: odd, Reason: odd, CreatedAt: at, FailedAt: at,
			Result: []byte(`"\u0000"`), Progress: jobrecord.Progress{Data: []byte(`"\ud800"`)},
			Attempts: []jobrecord.Attempt{{Number: 1, Worker: odd, Error: odd, StartedAt: at}},
		},
		Slot: 2, Revision: 50, Removed: true, MetaOmitted: true, PublishedAs: odd, Publisher: odd, Address: odd, Outstanding: []int64{4},
		Publishes: []jobrecord.Publish{
			{Identity: jobrecord.Identity{Revision: 40}, Finished: true, Cancelled: true, UniqueKey: odd, UniqueIn: odd, Until: at},
			{Identity: jobrecord.Identity{Revision: 50, Foreign: true, Queue: odd}, Current: true, Step: 2, SeenAt: at},
		},
	})
	if !rows[0].Removed || !rows[0].Shared || rows[1].LongID != long || len(rows[1].ID) > maxNameBytes {
		t.Errorf("the rows are %+v", rows)
	}
}

func TestNameCutsOnlyLongNamesAndKeepsThemApart(t *testing.T) {
	longest := strings.Repeat("a", maxNameBytes)
	first := Name(longest + "1")
	if Name(longest) != longest || first == Name(longest+"2") || Name(first) != first {
		t.Errorf("the names are %s and %s", Name(longest), first)
	}
}

func TestADamagedColumnIsNamed(t *testing.T) {
	for column, row := range map[string]Row{"attempts": {Attempts: `{}`}, "control": {Control: `[]`}} {
		_, err := jobrecord.Read("id", Rows{{row}}, 0)
		if err == nil || !strings.Contains(err.Error(), column) {
			t.Errorf("%s: %v", column, err)
		}
	}
}
