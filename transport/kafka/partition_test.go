package kafka

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

func roundTrip(t *testing.T, m *offsets.Metadata, base int64) (*offsets.Metadata, bool) {
	t.Helper()
	text, whole := m.Encode(base)
	if len(text) > offsets.MaxMetadata {
		t.Fatalf("%d bytes, a broker takes %d", len(text), offsets.MaxMetadata)
	}
	got, err := offsets.Decode(text, base)
	if err != nil {
		t.Fatal(err)
	}
	return got, whole
}

func TestAWindowFinishedInAnyOrderFitsIntoACommit(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	for _, share := range []int{2, 3, 10, 50} {
		p := offsets.Progress{Base: 7}
		for o := int64(8); o < 7+maxWindow; o++ {
			if random.IntN(share) > 0 {
				p.Finish(o, o+1)
			}
		}
		m := &offsets.Metadata{Finished: p.Runs}
		got, whole := roundTrip(t, m, p.Base)
		if !whole || !slices.Equal(got.Finished, p.Runs) {
			t.Errorf("one in %d unfinished: whole %v", share, whole)
		}
	}
}

func TestAPartitionHandsOutNoMoreThanACommitHasRoomForInWhateverOrderItEnds(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(7, 8))
	for _, slots := range []int{40, 400, 4000} {
		const n = 60_000
		p := &partition{progress: offsets.Progress{Base: 1_000_000}}
		for i := range int64(offsets.MaxCrashRanges) {
			p.found.Ranges = append(p.found.Ranges, offsets.CrashRange{From: 1_000_000 + 300*i, To: 1_000_100 + 300*i, N: 1})
		}
		var out []int64
		withheld := 0
		for next, end := p.progress.Base, p.progress.Base+n; p.progress.Base < end; {
			for next < end && len(out) < slots {
				if !p.fits(next) {
					withheld++
					break
				}
				out, next, p.inFlight = append(out, next), next+1, p.inFlight+1
			}
			at := len(out) - 1 - random.IntN((len(out)+1)/2) // the first ones are stuck
			o := out[at]
			out, p.inFlight = slices.Delete(out, at, at+1), p.inFlight-1
			p.progress.Finish(o, o+1)
			if random.IntN(100) > 0 {
				continue
			}
			p.found.Prune(&p.progress)
			m := &offsets.Metadata{Mark: next + mostBlock, Ranges: p.found.Ranges, Finished: p.progress.Runs}
			if got, whole := roundTrip(t, m, p.progress.Base); !whole || !slices.Equal(got.Finished, p.progress.Runs) {
				t.Fatalf("%d slots: %d runs over %d offsets do not fit", slots, len(p.progress.Runs), p.progress.Top()-p.progress.Base)
			}
		}
		if (withheld > 0) != (slots > 40) {
			t.Errorf("%d slots: %d times a record was withheld", slots, withheld)
		}
	}
}

func TestAPartitionWaitsWhileACommitHasNoRoomAndGoesOnThen(t *testing.T) {
	t.Parallel()
	s := &source{}
	p := newPartition(&member{source: s, hungry: make(chan struct{}, 1)}, "orders", 0)
	for o := int64(1); o < 30_000; o += 50 {
		p.progress.Finish(o, o+49) // 600 that lie between are in flight
		p.inFlight++
	}
	p.mark = 40_000
	p.ready = []*entry{{part: p, record: &kgo.Record{Offset: 30_000}}}
	if e := s.offerLocked(p, true); e != nil {
		t.Error("one more was handed out than a commit has room for")
	}
	if len(p.member.hungry) == 0 {
		t.Error("nobody reads other partitions meanwhile")
	}
	p.progress.Finish(0, 20_000)
	if e := s.offerLocked(p, true); e == nil {
		t.Error("there is room again and nothing is handed out")
	}
}

// TestAStrictPartitionHoldsNoMoreThanACommitHasRoomFor lets records end in any order, some
// of which stay for another run.
func TestAStrictPartitionHoldsNoMoreThanACommitHasRoomForInWhateverOrderTheyEnd(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(9, 10))
	const first, n, slots, now = 1_000_000, 20_000, 30, 1_796_000_000_000
	p := &partition{strict: true, next: first + n, progress: offsets.Progress{Base: first}}
	var out, held []int64
	withheld, most := 0, 0
	end := func(o int64) {
		p.progress.Finish(o, o+1)
		p.holds.Set(o, nil)
	}
	for next := int64(first); p.progress.Base < first+n; {
		for next < first+n && len(out) < slots && p.found.HasRoom(next, next == p.progress.Base) {
			if !p.fits(next) {
				withheld++
				break
			}
			p.found.SetInFlight(next, true)
			out, next, p.inFlight = append(out, next), next+1, p.inFlight+1
		}
		if len(out) == 0 || len(held) > 0 && random.IntN(4) == 0 { // a held one ends
			at := random.IntN(len(held))
			end(held[at])
			held = slices.Delete(held, at, at+1)
		} else {
			at := random.IntN(len(out))
			o := out[at]
			out, p.inFlight = slices.Delete(out, at, at+1), p.inFlight-1
			p.found.Drop(o)
			if random.IntN(2) == 0 {
				held = append(held, o)
				p.holds.Set(o, &offsets.Hold{Offset: o, Due: now + random.Int64N(86_400_000), Attempt: 2, Deferred: random.IntN(1000)})
			} else {
				end(o)
			}
		}
		most = max(most, len(held))
		p.found.Prune(&p.progress)
		m := &offsets.Metadata{Mark: p.progress.Base, Records: p.found.Records, Holds: p.holds, Finished: p.progress.Runs}
		if text, whole := m.Encode(p.progress.Base); !whole || len(text) > offsets.MaxMetadata {
			t.Fatalf("%d holds and %d runs over %d offsets do not fit", len(held), len(p.progress.Runs), p.progress.Top()-p.progress.Base)
		}
		if random.IntN(50) > 0 { // reading them all takes too long
			continue
		}
		if got, _ := roundTrip(t, m, p.progress.Base); !slices.Equal(got.Finished, p.progress.Runs) || !slices.Equal(got.Holds, p.holds) {
			t.Fatalf("read %d holds and %d runs, want %d and %d", len(got.Holds), len(got.Finished), len(p.holds), len(p.progress.Runs))
		}
	}
	if withheld == 0 || most < 50 {
		t.Errorf("%d times a record was withheld, %d were held at most", withheld, most)
	}
}
