package core

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// malformedError reports why a body is not a valid envelope. Its text becomes the dead
// letter's error and is part of the wire format.
type malformedError struct{ Text string }

func (e *malformedError) Error() string { return e.Text }

// Decode parses an envelope, or says why the body is none. The job aliases body, which must
// not be modified afterwards. A missing jobId leaves ID empty (see jobid.Derive), and a missing
// createdAt defaults to the current time.
func Decode(body []byte) (*Job, error) {
	var f fields
	if err := f.scan(body); err != nil {
		return nil, err
	}
	return f.job(body)
}

// fields holds the positions of an envelope's top-level values. The last duplicate key wins.
type fields struct {
	v, id, typ, payload, meta, attempt, maxAttempts, createdAt rawjson.Span

	top   byte         // first byte of the value: '{', '[', …
	value rawjson.Span // the whole value, without surrounding whitespace
	extra []rawjson.Member

	createdUs int64

	delayQueue bool // use the keys of FormatDelayQueue
}

// scan validates body and fills f. It accepts any JSON value; callers that need an object
// check f.top.
func (f *fields) scan(body []byte) error {
	if !utf8.Valid(body) {
		return &malformedError{"not UTF-8 at byte " + strconv.Itoa(invalidUTF8(body))}
	}
	start := rawjson.SkipSpace(body, len(body)-len(rawjson.TrimBOM(body)))
	if start == len(body) {
		return notJSON(start)
	}
	var end int
	var ok bool
	if body[start] == '{' {
		end, ok = f.scanMembers(body, start)
	} else {
		end, ok = rawjson.ScanValue(body, start)
	}
	if ok {
		f.top = body[start]
		f.value = rawjson.Span{Start: start, End: end}
		end = rawjson.SkipSpace(body, end)
		ok = end == len(body)
	}
	if !ok {
		return notJSON(end)
	}
	return nil
}

func notJSON(at int) error { return &malformedError{"not JSON at byte " + strconv.Itoa(at)} }

func (f *fields) scanMembers(body []byte, start int) (end int, ok bool) {
	if f.delayQueue {
		return f.scanDelayQueue(body, start)
	}
	o := rawjson.OpenObject(body, start)
	var m rawjson.Member
	for o.Next(&m) {
		switch string(m.Name(body)) {
		case "v":
			f.v = m.Value
		case "jobId":
			f.id = m.Value
		case "jobType":
			f.typ = m.Value
		case "payload":
			f.payload = m.Value
		case "meta":
			f.meta = m.Value
		case "attempt":
			f.attempt = m.Value
		case "maxAttempts":
			f.maxAttempts = m.Value
		case "createdAt":
			f.createdAt = m.Value
		default:
			if f.takeCreatedUs(body, &m) {
				continue
			}
			if f.extra == nil {
				f.extra = make([]rawjson.Member, 0, 4)
			}
			f.extra = append(f.extra, m)
		}
	}
	return o.End()
}

func invalidUTF8(body []byte) int {
	i := 0
	for i < len(body) {
		r, size := utf8.DecodeRune(body[i:])
		if r == utf8.RuneError && size <= 1 {
			break
		}
		i += size
	}
	return i
}

// job builds a Job from the scanned fields.
func (f *fields) job(body []byte) (*Job, error) {
	if f.top != '{' {
		return nil, &malformedError{"not a JSON object"}
	}
	if f.typ.Absent() || body[f.typ.Start] != '"' || f.typ.Len() == len(`""`) {
		return nil, &malformedError{"no jobType"}
	}
	payload := f.payload.Of(body)
	switch {
	case f.payload.Absent() || payload[0] == 'n':
		payload = []byte("{}")
	case payload[0] != '{' && payload[0] != '[':
		return nil, &malformedError{"payload is not an object or list"}
	}
	j := &Job{V: 1, Payload: payload, Attempt: 1}
	j.Type = j.readString(f.typ.Of(body))
	if !f.id.Absent() && body[f.id.Start] == '"' {
		j.ID = j.readString(f.id.Of(body))
	}
	if !f.meta.Absent() && body[f.meta.Start] == '{' {
		j.Meta.raw = f.meta.Of(body)
		j.Meta.parse()
	} else if !f.meta.Absent() {
		j.Meta.known.noteUnread(f.meta.Of(body), unreadableMeta)
	}
	if j.ID == "" && !f.id.Absent() {
		j.Meta.known.noteUnread(f.id.Of(body), unreadableID)
	}
	j.readNumbers(f, body)
	if len(f.extra) > 0 {
		j.extra = joinExtra(body, j.takeOrigin(body, f.extra))
	}
	return j, nil
}

func (j *Job) readNumbers(f *fields, body []byte) {
	if !f.v.Absent() {
		if v, present := rawjson.Int(f.v.Of(body)); present {
			j.V = v
		}
	}
	if !f.attempt.Absent() {
		if n, present := rawjson.Count(f.attempt.Of(body)); present {
			j.Attempt = n
		}
	}
	if !f.maxAttempts.Absent() {
		if n, present := rawjson.Count(f.maxAttempts.Of(body)); present {
			j.MaxAttempts = n
		}
	}
	j.readCreated(f.createdAt.Of(body))
	j.createdUs = f.createdUs
}

// joinExtra concatenates unknown members in the form of Job.extra.
func joinExtra(body []byte, extra []rawjson.Member) []byte {
	extra = lastWins(body, extra)
	size := 0
	for i := range extra {
		size += len(",:") + extra[i].Key.Len() + extra[i].Value.Len()
	}
	out := make([]byte, 0, size)
	for i := range extra {
		out = append(out, ',')
		out = append(out, extra[i].Key.Of(body)...)
		out = append(out, ':')
		out = append(out, extra[i].Value.Of(body)...)
	}
	return out
}

// lastWins removes duplicate keys in place, keeping the first position and the last value.
func lastWins(body []byte, all []rawjson.Member) []rawjson.Member {
	if len(all) < 2 {
		return all
	}
	positions := make(map[string]int, len(all))
	kept := all[:0]
	for i := range all {
		m := &all[i]
		if at, duplicate := positions[string(m.Name(body))]; duplicate {
			kept[at].Value = m.Value
			continue
		}
		positions[string(m.Name(body))] = len(kept)
		kept = append(kept, *m)
	}
	return kept
}

// Append appends the job, encoded in its Format, to dst and returns the extended slice. It
// omits an empty ID and a zero MaxAttempts.
func (j *Job) Append(dst []byte) []byte {
	if j.Format == FormatDelayQueue {
		return j.appendDelayQueue(dst)
	}
	const frame = len(`{"v":,"jobId":"","jobType":"","payload":{},"meta":{},"attempt":,"maxAttempts":,"createdAt":,"createdAtUs":}`) + 48 // 48 bytes are for the numbers
	dst = slices.Grow(dst, frame+len(j.ID)+len(j.Type)+len(j.Payload)+len(j.Meta.raw)+len(j.extra))
	dst = append(dst, `{"v":`...)
	dst = strconv.AppendInt(dst, j.V, 10)
	if j.ID != "" {
		dst = append(dst, `,"jobId":`...)
		dst = j.appendString(dst, j.ID)
	}
	dst = append(dst, `,"jobType":`...)
	dst = j.appendString(dst, j.Type)
	dst = append(dst, `,"payload":`...)
	if len(j.Payload) == 0 {
		dst = append(dst, "{}"...)
	}
	dst = append(dst, j.Payload...)
	dst = append(dst, `,"meta":`...)
	dst = append(dst, j.Meta.JSON()...)
	dst = append(dst, `,"attempt":`...)
	dst = strconv.AppendInt(dst, int64(max(j.Attempt, 1)), 10)
	if j.MaxAttempts > 0 {
		dst = append(dst, `,"maxAttempts":`...)
		dst = strconv.AppendInt(dst, int64(j.MaxAttempts), 10)
	}
	dst = append(dst, `,"createdAt":`...)
	dst = j.appendCreated(dst)
	if refinesSecond(j.createdUs, j.CreatedAt) {
		dst = append(dst, `,"createdAtUs":`...)
		dst = strconv.AppendInt(dst, j.createdUs, 10)
	}
	dst = append(dst, j.extra...)
	return append(j.appendOrigin(dst), '}')
}
