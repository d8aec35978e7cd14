package group

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

func roundTrip(t *testing.T, m *offsets.Metadata, base int64) (*offsets.Metadata, bool) {
	t.Helper()
	text, complete := m.Encode(base)
	if len(text) > offsets.MaxMetadata {
		t.Fatalf("%d bytes of metadata, want at most %d", len(text), offsets.MaxMetadata)
	}
	got, err := offsets.Decode(text, base)
	if err != nil {
		t.Fatal(err)
	}
	return got, complete
}

func TestMaxWindowFitsTheMetadataInAnyOrder(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	for _, share := range []int{2, 3, 10, 50} {
		p := offsets.Progress{Base: 7}
		for o := int64(8); o < 7+MaxWindow; o++ {
			if random.IntN(share) > 0 {
				p.Finish(o, o+1)
			}
		}
		m := &offsets.Metadata{Finished: p.Finished}
		got, complete := roundTrip(t, m, p.Base)
		if !complete || !slices.Equal(got.Finished, p.Finished) {
			t.Errorf("one in %d unfinished: complete = %v", share, complete)
		}
	}
}

func TestFinishedOffsetsAlwaysFitTheMetadata(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(7, 8))
	for _, slots := range []int{40, 400, 4000} {
		const n = 60_000
		p := &partition{source: &Source{}, progress: offsets.Progress{Base: 1_000_000}}
		for i := range int64(offsets.MaxCrashRanges) {
			p.crashes.Ranges = append(p.crashes.Ranges, offsets.CrashRange{From: 1_000_000 + 300*i, To: 1_000_100 + 300*i, N: 1})
		}
		var inFlight []int64
		withheld := 0
		for next, end := p.progress.Base, p.progress.Base+n; p.progress.Base < end; {
			for next < end && len(inFlight) < slots {
				if !p.fitsMetadata(&entry{record: &kgo.Record{Offset: next}}) {
					withheld++
					break
				}
				inFlight, next, p.inFlight = append(inFlight, next), next+1, p.inFlight+1
			}
			at := len(inFlight) - 1 - random.IntN((len(inFlight)+1)/2) // the first ones are stuck
			o := inFlight[at]
			inFlight, p.inFlight = slices.Delete(inFlight, at, at+1), p.inFlight-1
			p.progress.Finish(o, o+1)
			if random.IntN(100) > 0 {
				continue
			}
			p.crashes.Prune(&p.progress)
			m := &offsets.Metadata{DispatchLimit: next + maxLookahead, Ranges: p.crashes.Ranges, Finished: p.progress.Finished}
			if got, complete := roundTrip(t, m, p.progress.Base); !complete || !slices.Equal(got.Finished, p.progress.Finished) {
				t.Fatalf("%d slots: %d ranges over %d offsets do not fit", slots, len(p.progress.Finished), p.progress.Top()-p.progress.Base)
			}
		}
		if (withheld > 0) != (slots > 40) {
			t.Errorf("%d slots: %d times a record was withheld", slots, withheld)
		}
	}
}

func TestDispatchWaitsForRoomInTheMetadata(t *testing.T) {
	t.Parallel()
	p := testPartition(io.Discard)
	for o := int64(1); o < 30_000; o += 50 {
		p.progress.Finish(o, o+49) // the 600 offsets between the ranges are in flight
		p.inFlight++
	}
	p.dispatchLimit = 40_000
	p.ready = []*entry{{part: p, record: &kgo.Record{Offset: 30_000}}}
	if e := p.nextDispatchable(true); e != nil {
		t.Error("dispatched a record that may overflow the metadata")
	}
	if len(p.member.wakePoll) == 0 {
		t.Error("the poll loop was not woken to fetch other partitions")
	}
	p.progress.Finish(0, 20_000)
	if e := p.nextDispatchable(true); e == nil {
		t.Error("nothing is dispatched although the metadata has room")
	}
}

// Records complete in random order, and half of them are retried in place.
func TestInPlaceRetriesAlwaysFitTheMetadata(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(9, 10))
	const first, n, slots, now = 1_000_000, 20_000, 30, 1_796_000_000_000
	p := &partition{source: &Source{}, strict: true, next: first + n, progress: offsets.Progress{Base: first}}
	var inFlight, retrying []int64
	withheld, most := 0, 0
	end := func(o int64) {
		p.progress.Finish(o, o+1)
		p.retries.Set(o, nil)
	}
	for next := int64(first); p.progress.Base < first+n; {
		for next < first+n && len(inFlight) < slots && p.crashes.HasRoom(next, next == p.progress.Base, offsets.Limit{}) {
			p.keysInFlight = p.inFlight
			if !p.fitsMetadata(&entry{record: &kgo.Record{Offset: next}, key: &keyQueue{}}) {
				withheld++
				break
			}
			p.crashes.SetInFlight(next, true)
			inFlight, next, p.inFlight = append(inFlight, next), next+1, p.inFlight+1
		}
		if len(inFlight) == 0 || (len(retrying) > 0 && random.IntN(4) == 0) { // a retry finishes
			at := random.IntN(len(retrying))
			end(retrying[at])
			retrying = slices.Delete(retrying, at, at+1)
		} else {
			at := random.IntN(len(inFlight))
			o := inFlight[at]
			inFlight, p.inFlight = slices.Delete(inFlight, at, at+1), p.inFlight-1
			p.crashes.Drop(o)
			if random.IntN(2) == 0 {
				retrying = append(retrying, o)
				p.retries.Set(o, &offsets.Retry{Offset: o, Due: now + random.Int64N(86_400_000), Attempt: 2, Deferred: random.IntN(1000)})
			} else {
				end(o)
			}
		}
		most = max(most, len(retrying))
		p.crashes.Prune(&p.progress)
		m := &offsets.Metadata{DispatchLimit: p.progress.Base, Records: p.crashes.Records, Retries: p.retries, Finished: p.progress.Finished}
		if text, complete := m.Encode(p.progress.Base); !complete || len(text) > offsets.MaxMetadata {
			t.Fatalf("%d retries and %d ranges over %d offsets do not fit", len(retrying), len(p.progress.Finished), p.progress.Top()-p.progress.Base)
		}
		if random.IntN(50) > 0 { // decoding every commit is too slow
			continue
		}
		if got, _ := roundTrip(t, m, p.progress.Base); !slices.Equal(got.Finished, p.progress.Finished) || !slices.Equal(got.Retries, p.retries) {
			t.Fatalf("decoded %d retries and %d ranges, want %d and %d", len(got.Retries), len(got.Finished), len(p.retries), len(p.progress.Finished))
		}
	}
	if withheld == 0 || most < 50 {
		t.Errorf("%d dispatches were withheld, with at most %d retries waiting", withheld, most)
	}
}
