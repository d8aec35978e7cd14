package pgrecord

import (
	"strings"
	"testing"
	"time"
)

// throughRows returns an entry after its way into rows and back, and the rows.
func throughRows(t *testing.T, id, entry string) (string, []Row) {
	t.Helper()
	records, err := Split(entry)
	if err != nil {
		t.Fatal(err)
	}
	rows := Entry{ID: id}.AppendRows(nil, records)
	for i := range rows {
		records[i], err = rows[i].Record()
		if err != nil {
			t.Fatal(err)
		}
	}
	return Join(records), rows
}

func TestAnOrdinaryRecordNeedsNoControl(t *testing.T) {
	at := time.Unix(1_700_000_000, 0)
	for state, publish := range map[string]Publish{
		"delayed":   {Revision: 7, Current: true, RunAt: at},
		"complete":  {Revision: 7, Current: true, Finished: true},
		"dead":      {Revision: 7, Current: true, Finished: true},
		"discarded": {Revision: 7, Current: true, Finished: true},
	} {
		entry := Join([]Record{{Seq: 3, Process: "p", State: state, Revision: 7, RunAt: at, Control: Control{Publishes: []Publish{publish}}}})
		back, rows := throughRows(t, "id", entry)
		row := rows[0]
		if back != entry || row.Control != "" || row.Attempts != "" || row.LongID != "" || row.Shared || row.Removed || !row.HasMeta {
			t.Errorf("%s: the row is %+v, and gives %q for %q", state, row, back, entry)
		}
	}
}

func TestAnEntryKeepsItsBytes(t *testing.T) {
	const odd = "a\x00\xff"
	at := time.Unix(1_700_000_000, 123_000)
	long := strings.Repeat("é", maxNameBytes)
	entry := Join([]Record{{}, {
		Slot: 2, Seq: 9, Process: long, Type: odd, State: "failed", Error: odd, Reason: odd, Revision: 50, Removed: true, MetaOmitted: true,
		Result: `"\u0000"`, ProgressData: `"\ud800"`, CreatedAt: at, FailedAt: at,
		Attempts: []Attempt{{Number: 1, Worker: odd, Error: odd, StartedAt: at}},
		Control: Control{Origin: odd, Publisher: odd, Outstanding: []int64{4}, Publishes: []Publish{
			{Revision: 40, Finished: true, Cancelled: true, UniqueKey: odd, UniqueIn: odd, Until: at},
			{Revision: 50, Current: true, Foreign: true, Queue: odd, Step: 2, SeenAt: at},
		}},
	}})
	back, rows := throughRows(t, long, entry)
	if back != entry {
		t.Errorf("%q comes back as %q", entry, back)
	}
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
		_, err := row.Record()
		if err == nil || !strings.Contains(err.Error(), column) {
			t.Errorf("%s: %v", column, err)
		}
	}
}
