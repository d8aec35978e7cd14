package offsets

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"sort"
	"strings"
)

// Metadata is committed with an offset for the partition's next owner. Offsets are encoded
// as varint distances from the committed one:
//
//	c1: base64(topic id, owner, dispatch limit, crash ranges, crash records, finished)
//	c2: base64(topic id, owner, dispatch limit, crash ranges, crash records, retries, finished)
//
// c2 is written only if there are in-place retries. Finished offsets are encoded as ranges or as a
// bitmap, whichever is shorter.
type Metadata struct {
	// Limit bounds the result of Encode. It is not stored.
	Limit Limit

	TopicID       [16]byte // changes when the topic is recreated
	Owner         [8]byte  // the source that commits
	DispatchLimit int64    // lower offsets may have been dispatched
	Ranges        []CrashRange
	Records       []CrashRecord
	Retries       Retries
	Finished      []Range
}

// Format versions and size limits of the metadata.
const (
	metadataPrefix  = "c1:"
	retriesPrefix   = "c2:"
	MaxMetadata     = 4096 // the brokers' default offset.metadata.max.bytes
	MaxCrashRanges  = 100
	MaxCrashRecords = 250
	maxRetries      = 1000 // more than can fit

	HeaderBytes     = 48 // upper bound of the fixed part
	CrashRangeBytes = 8
	// CrashRecordBytes is the size of a crash record in the due topic, where offsets are close together.
	CrashRecordBytes = 4
	// RetryBytes is the size of a retry without its offset.
	RetryBytes = 9
)

// Encodings of the finished offsets.
const (
	packedRanges byte = iota
	packedBits
)

// Encode returns the metadata for a commit of base. If it exceeds the limit, complete is false, and the retries and
// crash counts of the highest offsets are left out. So are those offsets themselves, if the finished ones alone
// do not fit. The partition's next owner takes such records for new ones.
func (m *Metadata) Encode(base int64) (text string, complete bool) {
	text = m.encode(base)
	if len(text) <= m.Limit.Bytes() {
		return text, true
	}
	keepsFinished := len(m.below(base+1, true).encode(base)) <= m.Limit.Bytes()
	fitting := sort.Search(int(m.end(base)-base), func(n int) bool {
		return len(m.below(base+int64(n)+1, keepsFinished).encode(base)) > m.Limit.Bytes()
	})
	return m.below(base+int64(fitting), keepsFinished).encode(base), false
}

// end returns the offset after the highest one that m describes.
func (m *Metadata) end(base int64) int64 {
	progress := Progress{Base: base, Finished: m.Finished}
	end := max(progress.Top(), m.Retries.End())
	for _, c := range m.Ranges {
		end = max(end, c.To)
	}
	for _, c := range m.Records {
		end = max(end, c.Offset+1)
	}
	return end
}

// below returns a copy that describes only the offsets before end, and with keepsFinished all finished ones.
func (m *Metadata) below(end int64, keepsFinished bool) *Metadata {
	crashes := Crashes{Ranges: m.Ranges, Records: m.Records}
	records, _ := crashes.find(end)
	lower := *m
	lower.Ranges = crashes.Below(end).Ranges
	lower.Records = m.Records[:records]
	lower.Retries = m.Retries.Below(end)
	if !keepsFinished {
		progress := Progress{Finished: slices.Clone(m.Finished)}
		progress.Truncate(end)
		lower.Finished = progress.Finished
	}
	return &lower
}

func (m *Metadata) encode(base int64) string {
	b := make([]byte, 0, 64)
	b = append(b, m.TopicID[:]...)
	b = append(b, m.Owner[:]...)
	b = binary.AppendUvarint(b, uint64(max(m.DispatchLimit-base, 0)))
	b = appendRanges(b, coarsen(m.Ranges, base), base)
	b = appendRecords(b, m.Records, base)
	prefix := metadataPrefix
	if len(m.Retries) > 0 {
		prefix = retriesPrefix
		b = appendRetries(b, m.Retries, base)
	}
	b = appendFinished(b, m.Finished, base)
	return prefix + base64.RawStdEncoding.EncodeToString(b)
}

func appendRanges(b []byte, counts []CrashRange, base int64) []byte {
	b = binary.AppendUvarint(b, uint64(len(counts)))
	at := base
	for _, c := range counts {
		b = binary.AppendUvarint(b, uint64(c.From-at))
		b = binary.AppendUvarint(b, uint64(c.To-c.From))
		b = binary.AppendUvarint(b, uint64(c.N))
		at = c.To
	}
	return b
}

func appendRecords(b []byte, records []CrashRecord, base int64) []byte {
	records = records[:min(len(records), MaxCrashRecords)]
	b = binary.AppendUvarint(b, uint64(len(records)))
	at := base
	for _, c := range records {
		out := uint64(0)
		if c.InFlight {
			out = 1
		}
		b = binary.AppendUvarint(b, uint64(c.Offset-at))
		b = binary.AppendUvarint(b, uint64(c.N)<<1|out)
		at = c.Offset
	}
	return b
}

// appendRetries writes due times as distances from the first one.
func appendRetries(b []byte, all Retries, base int64) []byte {
	first := slices.MinFunc(all, func(a, b Retry) int { return cmp.Compare(a.Due, b.Due) }).Due
	b = binary.AppendUvarint(b, uint64(len(all)))
	b = binary.AppendUvarint(b, uint64(first))
	at := base
	for _, r := range all {
		b = binary.AppendUvarint(b, uint64(r.Offset-at))
		b = binary.AppendUvarint(b, uint64(r.Due-first))
		for _, n := range []int{r.Attempt, r.Deferred, r.Crashes} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		at = r.Offset
	}
	return b
}

// appendFinished appends the shorter of the two encodings.
func appendFinished(b []byte, finished []Range, base int64) []byte {
	var ranges []byte
	at := base
	for _, r := range finished {
		ranges = binary.AppendUvarint(ranges, uint64(r.From-at))
		ranges = binary.AppendUvarint(ranges, uint64(r.To-r.From))
		at = r.To
	}
	bits := int((at - base + 7) / 8)
	if len(ranges) <= bits {
		return append(append(b, packedRanges), ranges...)
	}
	set := make([]byte, bits)
	for _, r := range finished {
		for o := r.From - base; o < r.To-base; o++ {
			set[o/8] |= 1 << (o % 8)
		}
	}
	return append(append(b, packedBits), set...)
}

var errMetadata = errors.New("unrecognized commit metadata")

// IsMetadata reports whether text was written by any version of this package.
func IsMetadata(text string) bool { return len(text) > 2 && text[0] == 'c' && text[2] == ':' }

// Decode parses the metadata of a commit of base.
func Decode(text string, base int64) (*Metadata, error) {
	packed, ok := strings.CutPrefix(text, metadataPrefix)
	hasRetries := false
	if !ok {
		packed, hasRetries = strings.CutPrefix(text, retriesPrefix)
	}
	if !ok && !hasRetries {
		return nil, errMetadata
	}
	b, err := base64.RawStdEncoding.DecodeString(packed)
	if err != nil || len(b) < 24 {
		return nil, errMetadata
	}
	m := &Metadata{TopicID: [16]byte(b), Owner: [8]byte(b[16:])}
	r := &reader{b: b[24:]}
	m.DispatchLimit = base + r.next()
	at := base
	for range r.length(MaxCrashRanges) {
		from := at + r.next()
		at = from + r.next()
		m.Ranges = append(m.Ranges, CrashRange{from, at, int(r.next())})
	}
	at = base
	for range r.length(MaxCrashRecords) {
		at += r.next()
		n := r.next()
		m.Records = append(m.Records, CrashRecord{Offset: at, N: int(n >> 1), InFlight: n&1 == 1})
	}
	if hasRetries {
		m.Retries = r.retries(base)
	}
	m.Finished = r.finished(base)
	if r.invalid {
		return nil, errMetadata
	}
	return m, nil
}

// reader takes varints off a slice.
type reader struct {
	b       []byte
	invalid bool
}

func (r *reader) next() int64 {
	n, size := binary.Uvarint(r.b)
	if size <= 0 || n > 1<<62 {
		r.invalid = true
		r.b = nil
		return 0
	}
	r.b = r.b[size:]
	return int64(n)
}

func (r *reader) length(limit int64) int64 {
	n := r.next()
	if n > limit {
		r.invalid = true
		return 0
	}
	return n
}

func (r *reader) retries(base int64) Retries {
	n, first, at := r.length(maxRetries), r.next(), base
	var all Retries
	for range n {
		at += r.next()
		all = append(all, Retry{Offset: at, Due: first + r.next(), Attempt: int(r.next()), Deferred: int(r.next()), Crashes: int(r.next())})
	}
	return all
}

func (r *reader) finished(base int64) []Range {
	if len(r.b) == 0 {
		r.invalid = true
		return nil
	}
	kind, p := r.b[0], Progress{Base: base - 1} // nothing at base is finished
	r.b = r.b[1:]
	switch kind {
	case packedRanges:
		for at := base; len(r.b) > 0; {
			from := at + r.next()
			at = from + r.next()
			p.Finish(from, at)
		}
	case packedBits:
		for i, set := range r.b {
			for bit := range 8 {
				if o := base + int64(8*i+bit); set>>bit&1 == 1 {
					p.Finish(o, o+1)
				}
			}
		}
	default:
		r.invalid = true
	}
	return p.Finished
}
