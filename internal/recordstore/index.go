package recordstore

import (
	"cmp"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Filter selects indexes. An empty process or type matches all.
type Filter struct {
	Process, Type string
	States        []string
}

// Covers reports whether f selects an index.
func (f *Filter) Covers(i jobrecord.Index) bool {
	return (f.Process == "" || f.Process == i.Process) && (f.Type == "" || f.Type == i.Type) && slices.Contains(f.States, i.State)
}

// Range is up to Limit selected records in the order of their sequence numbers. It starts Offset
// records after the number From, which it does not include.
type Range struct {
	Filter
	Ascending     bool
	From          int64
	Offset, Limit int
}

// First sorts records in the order of the range, and returns as many as its limit allows.
func (r Range) First(records []Listed) []Listed {
	slices.SortFunc(records, func(a, b Listed) int { return cmp.Compare(a.Seq, b.Seq) })
	if !r.Ascending {
		slices.Reverse(records)
	}
	return records[:min(len(records), r.Limit)]
}

// Listed is a record in an index.
type Listed struct {
	Key string
	Seq int64
}
