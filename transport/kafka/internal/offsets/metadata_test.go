package offsets

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func roundTrip(t *testing.T, m *Metadata, base int64) (*Metadata, bool) {
	t.Helper()
	text, complete := m.Encode(base)
	got, err := Decode(text, base)
	if err != nil || len(text) > MaxMetadata {
		t.Fatalf("decode %d bytes: %v", len(text), err)
	}
	return got, complete
}

func TestMetadataRoundTrip(t *testing.T) {
	t.Parallel()
	m := &Metadata{
		TopicID: [16]byte{1, 2, 3}, Owner: [8]byte{9}, DispatchLimit: 5_000_000_100,
		Ranges:   []CrashRange{{5_000_000_000, 5_000_000_010, 2}, {5_000_000_010, 5_000_000_020, 1}},
		Records:  []CrashRecord{{Offset: 5_000_000_004, N: 3}, {Offset: 5_000_000_007, InFlight: true}},
		Finished: []Range{{5_000_000_001, 5_000_000_003}, {5_000_000_008, 5_000_090_000}},
	}
	got, complete := roundTrip(t, m, 5_000_000_000)
	if !complete || !reflect.DeepEqual(got, m) {
		t.Errorf("complete = %v: %+v, want %+v", complete, got, m)
	}
}

func TestRetriesRoundTripAndFormatC1StaysCompatible(t *testing.T) {
	t.Parallel()
	const base, now = 5_000_000_000, 1_796_000_000_000
	m := &Metadata{
		Owner: [8]byte{9}, DispatchLimit: base, Records: []CrashRecord{{Offset: base + 4, InFlight: true}},
		Retries: Retries{
			{Offset: base, Due: now + 86_400_000, Attempt: 2},
			{Offset: base + 4, Due: now, Attempt: 1, Deferred: 1000},
			{Offset: base + 90_007, Due: now + 5, Attempt: 70_000, Deferred: 3, Crashes: 5},
		},
		Finished: []Range{{base + 1, base + 4}, {base + 8, base + 90_000}},
	}
	if got, complete := roundTrip(t, m, base); !complete || !reflect.DeepEqual(got, m) {
		t.Errorf("complete = %v: %+v, want %+v", complete, got, m)
	}
	m.Retries = nil
	if text, _ := m.Encode(base); !strings.HasPrefix(text, "c1:") {
		t.Errorf("encoded as %.10s… without retries, want the shorter format c1", text)
	}
	// Format c1 with dispatch limit 20, one crash for [2, 4) and for 5, and [7, 9) finished.
	const old = "c1:AQIDAAAAAAAAAAAAAAAAAAkAAAAAAAAAFAECAgEBBQIABwI"
	want := &Metadata{
		TopicID: [16]byte{1, 2, 3}, Owner: [8]byte{9}, DispatchLimit: 20, Ranges: []CrashRange{{2, 4, 1}},
		Records: []CrashRecord{{Offset: 5, N: 1}}, Finished: []Range{{7, 9}},
	}
	if got, err := Decode(old, 0); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %+v, want %+v", err, got, want)
	}
}

func TestLongFinishedRangeEncodesCompactly(t *testing.T) {
	t.Parallel()
	m := &Metadata{Finished: []Range{{11, 100_011}}}
	if text, complete := m.Encode(10); !complete || len(text) > 60 {
		t.Errorf("%d bytes, complete = %v", len(text), complete)
	}
}

func TestOverflowKeepsTheLowestRanges(t *testing.T) {
	t.Parallel()
	p := Progress{Base: 0}
	for o := int64(1); o < 400_000; o += 100 {
		p.Finish(o, o+50)
	}
	got, complete := roundTrip(t, &Metadata{Finished: p.Finished}, 0)
	if complete || len(got.Finished) == 0 || !slices.Equal(got.Finished, p.Finished[:len(got.Finished)]) {
		t.Errorf("complete = %v with %d of %d ranges, want the lowest ones", complete, len(got.Finished), len(p.Finished))
	}
}

func TestForeignAndBrokenMetadataIsRefused(t *testing.T) {
	t.Parallel()
	text, _ := (&Metadata{Finished: []Range{{3, 9}}}).Encode(1)
	for _, invalid := range []string{"", "consumer-1-abc", "c1:", "c1:AAAA", text[:len(text)-3] + "///", "c1:" + text} {
		if m, err := Decode(invalid, 1); err == nil && !slices.Equal(m.Finished, []Range{{3, 9}}) && len(m.Finished) > 0 {
			t.Errorf("%q was read as %+v", invalid, m)
		}
	}
	if _, err := Decode("consumer-1-abc", 1); err == nil {
		t.Error("a member's id was read as metadata")
	}
}

func TestIncrementCountsOverlappingRanges(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(5, 6))
	for range 500 {
		var counts []CrashRange
		want := map[int64]int{}
		for range 6 {
			from := random.Int64N(40)
			to := from + random.Int64N(20)
			counts = increment(counts, from, to)
			for o := from; o < to; o++ {
				want[o]++
			}
			f := Crashes{Ranges: counts}
			for o := range int64(64) {
				if f.RangeCount(o) != want[o] {
					t.Fatalf("offset %d has crash count %d, want %d: %v", o, f.RangeCount(o), want[o], counts)
				}
			}
		}
	}
}

func TestCoarserCountsAreUpperBounds(t *testing.T) {
	t.Parallel()
	var counts []CrashRange
	for i := range int64(333) {
		counts = append(counts, CrashRange{10 + 3*i, 12 + 3*i, 1 + int(i%4)})
	}
	got := coarsen(counts, 20)
	if len(got) > MaxCrashRanges {
		t.Fatalf("%d ranges", len(got))
	}
	exact, coarse := Crashes{Ranges: counts}, Crashes{Ranges: got}
	for o := int64(20); o < 1010; o++ {
		if coarse.RangeCount(o) < exact.RangeCount(o) {
			t.Errorf("offset %d: %d, less than %d", o, coarse.RangeCount(o), exact.RangeCount(o))
		}
	}
}

func TestMetadataOfEveryKindStaysWithinALowerLimit(t *testing.T) {
	t.Parallel()
	const base, now = 1000, 1_796_000_000_000
	m := &Metadata{DispatchLimit: base, Ranges: []CrashRange{{base, base + 900, 1}}}
	for offset := int64(base); offset < base+600; offset += 3 {
		m.Retries = append(m.Retries, Retry{Offset: offset, Due: now + offset, Attempt: 2})
		m.Records = append(m.Records, CrashRecord{Offset: offset + 1, InFlight: true})
		m.Finished = append(m.Finished, Range{offset + 2, offset + 3})
	}
	for _, limit := range []int{1024, 128} {
		m.Limit.Refuse(limit + 1)
		text, complete := m.Encode(base)
		got, err := Decode(text, base)
		if err != nil || complete || len(text) > limit || len(text) < limit-16 {
			t.Fatalf("limit %d: %d bytes, complete = %v: %v", limit, len(text), complete, err)
		}
		hasLowest := slices.Equal(got.Finished, m.Finished[:len(got.Finished)]) && slices.Equal(got.Retries, m.Retries[:len(got.Retries)]) &&
			slices.Equal(got.Records, m.Records[:len(got.Records)])
		if !hasLowest || len(got.Retries) == 0 || (len(got.Finished) == len(m.Finished)) != (limit == 1024) {
			t.Errorf("limit %d: want the lowest offsets, and all finished ones if they fit; got %+v", limit, got)
		}
	}
}

func TestLimitFallsBelowEveryRefusedLength(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ accepted, refused, want int }{{100, 4096, 2048}, {100, 1025, 1024}, {990, 1010, 990}, {3000, 2000, 1024}} {
		var limit Limit
		limit.Accept(c.accepted)
		limit.Refuse(c.refused)
		if limit.Bytes() != c.want {
			t.Errorf("%+v: got %d", c, limit.Bytes())
		}
	}
}
