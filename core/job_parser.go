package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// Limits on the jobs that a Decoder returns.
const (
	// maxExpansion is the largest payload, as a multiple of max_size. Binary data grows in JSON.
	maxExpansion = 4
	// maxNameBytes limits a type or ID, which become parts of keys and log lines.
	maxNameBytes = 1024
)

// Parser turns the messages of one process into jobs, exactly as its workers do. It has no mutable
// state.
type Parser struct {
	Queue          string
	Format         Format  // the wire format of envelopes
	Decoder        Decoder // nil = messages are envelopes, or get DefaultJobType
	DefaultJobType string
	MaxSize        int // larger messages are not passed to the Decoder; 0 = no limit
}

// Bind returns b with the fields that tell a driver what the queue holds.
func (p Parser) Bind(b Binding) Binding {
	switch {
	case p.Decoder != nil:
		b.Content = ContentForeign
	case p.DefaultJobType != "":
		b.Content = ContentMixed
	}
	if splitter, ok := p.Decoder.(QueueSplitter); ok {
		b.LowerQueues = splitter.LowerQueues(p.Queue)
	}
	if b.IsKeyed() || b.Ordering == OrderingPartition {
		b.parser = new(p)
	}
	return b
}

// Parse returns the job of a delivery, which always has an ID. Together with an error, it returns a
// job of type [TypeUndecoded] for a message that is meant for a Decoder, and otherwise nil.
func (p Parser) Parse(ctx context.Context, d *Delivery) (*Job, error) {
	job, _, err := p.parse(ctx, d)
	return job, err
}

// parse is Parse. isNew reports that the message was not a decoded job before this call. A delivery is one of these:
//
//   - Another program's message. The Decoder or DefaultJobType makes a new job of it.
//   - An envelope of TypeUndecoded, which holds a message whose decoding has failed. It is decoded again, and is new.
//   - An envelope marked by Job.DecodeAgain. Its origin is decoded again unless the job was edited. It is not new.
//   - Any other envelope. Its job is returned as it is.
func (p *Parser) parse(ctx context.Context, d *Delivery) (job *Job, isNew bool, err error) {
	switch {
	case p.Decoder != nil && (d.Foreign || !isEnvelope(d.Body)):
		m := p.originOf(d)
		job, err = p.decode(ctx, m)
		if err != nil {
			job = Undecoded(m, "")
		}
		isNew = true
	case p.Decoder == nil && p.DefaultJobType != "":
		job, isNew, err = Wrap(d.Body, p.DefaultJobType)
		if isNew {
			job.adopt(p.originOf(d))
		}
	default:
		job, err = p.Format.Decode(d.Body)
	}
	if job == nil {
		return nil, false, err
	}
	if job.ID == "" {
		job.ID = p.idOf(d)
	}
	if isNew {
		return job, true, err
	}
	wasUndecoded := job.Type == TypeUndecoded
	switch {
	case wasUndecoded && job.origin == nil:
		return nil, false, &malformedError{"an undecoded job has lost its origin"}
	case wasUndecoded, job.wantsDecodingAgain():
		job, err = p.decodeAgain(ctx, job)
	}
	return job, wasUndecoded, err
}

// wantsDecodingAgain reports whether Job.DecodeAgain applies. Decoding would undo an edit.
func (j *Job) wantsDecodingAgain() bool {
	return j.origin != nil && j.origin.decodeAgain && !j.Edited()
}

// isEnvelope tells an envelope from a plain message, as Wrap does.
func isEnvelope(body []byte) bool {
	var f fields
	return bytes.Contains(body, []byte(`"jobType"`)) && f.scan(body) == nil && f.isEnvelope(body)
}

func (p *Parser) originOf(d *Delivery) *Origin {
	m := d.Origin()
	m.Route = cmp.Or(m.Route, p.Queue)
	m.Timestamp = plausibleTime(m.Timestamp)
	return m
}

// plausibleTime corrects a time whose producer has put a smaller unit into a field for seconds.
func plausibleTime(at time.Time) time.Time {
	const year5000 = 95_617_584_000
	count := at.Unix()
	for perSecond := int64(1000); at.Unix() >= year5000; perSecond *= 1000 {
		at = time.Unix(count/perSecond, count%perSecond*(int64(time.Second)/perSecond))
	}
	return at
}

// idOf returns the ID of a job whose message names none.
func (p *Parser) idOf(d *Delivery) string {
	if id := d.brokerID(); id != "" {
		return id
	}
	isHistory := func(h Header) bool { return h.ByBroker }
	if slices.ContainsFunc(d.Headers, isHistory) {
		published := *d
		published.Headers = slices.DeleteFunc(slices.Clone(d.Headers), isHistory)
		d = &published
	}
	return d.Origin().deriveID(p.Queue)
}

// brokerID returns the identity that the broker or the driver gives a message, or "".
func (d *Delivery) brokerID() string {
	if native, ok := d.Native.(Identifier); ok && d.ID == "" {
		return native.JobID()
	}
	return d.ID
}

// decode calls the Decoder and checks its job.
func (p *Parser) decode(ctx context.Context, m *Origin) (job *Job, err error) {
	if p.MaxSize > 0 && len(m.Body) > p.MaxSize {
		return nil, errors.New(tooLargeText(len(m.Body), p.MaxSize))
	}
	// While decoding is set, Origin.Payload keeps its result in m.payload for checkDecoded.
	m.decoding = true
	m.payload = nil
	defer func() {
		m.decoding = false
		if v := recover(); v != nil {
			job, err = nil, fmt.Errorf("the decoder panicked: %v", v)
		}
	}()
	job, err = p.Decoder.Decode(ctx, m)
	switch {
	case err != nil && ctx.Err() != nil: // a decoder's client may not wrap the context's error
		return nil, fmt.Errorf("%w: %w", ErrDecodeLater, err)
	case err != nil:
		return nil, err
	case job == nil:
		return nil, errors.New("the decoder returned no job")
	}
	job.Type = cmp.Or(job.Type, p.DefaultJobType)
	if len(job.Payload) == 0 {
		job.Payload = []byte("{}")
	}
	if err := p.checkDecoded(job, m); err != nil {
		return nil, err
	}
	job.adopt(m)
	return job, nil
}

func tooLargeText(size, limit int) string {
	return fmt.Sprintf("body has %d bytes, max_size is %d", size, limit)
}

func (p *Parser) checkDecoded(job *Job, m *Origin) error {
	switch {
	case job.Type == "" || job.Type == TypeUndecoded:
		return errors.New("the message has no job type")
	case len(job.Type) > maxNameBytes || len(job.ID) > maxNameBytes:
		return fmt.Errorf("the job's type or id is longer than %d bytes", maxNameBytes)
	case p.MaxSize > 0 && len(job.Payload)/maxExpansion > p.MaxSize:
		return fmt.Errorf("the decoded payload has %d bytes, more than %d times max_size", len(job.Payload), maxExpansion)
	}
	// A payload that came from Origin.Payload is valid JSON, and needs no second scan.
	isScanned := bytes.Equal(job.Payload, m.payload)
	if err := job.validate(!isScanned); err != nil {
		return err
	}
	if rawjson.DeeperThan(job.Payload, bounds.MaxNesting) {
		return fmt.Errorf("the payload is nested more than %d levels deep", bounds.MaxNesting)
	}
	return nil
}

// adopt makes m the origin of a new job, and fills the job's unset fields.
func (j *Job) adopt(m *Origin) {
	m.jobType = j.Type
	m.payload = j.Payload
	m.isStored = false
	j.origin = m
	j.V = cmp.Or(j.V, 1)
	j.Attempt = max(j.Attempt, 1)
	if j.CreatedAt == 0 && !m.Timestamp.IsZero() {
		j.CreatedAt = m.Timestamp.Unix()
	}
	if j.CreatedAt == 0 {
		j.readCreated(nil) // treat it like an envelope without createdAt
	}
}

// decodeAgain decodes the origin of a stored job. A job that was decoded before stays as it is if this
// process cannot decode the message.
func (p *Parser) decodeAgain(ctx context.Context, stored *Job) (*Job, error) {
	m := *stored.origin
	m.decodeAgain = false
	m.Route = cmp.Or(m.Route, p.Queue)
	wasDecoded := stored.Type != TypeUndecoded
	var job *Job
	var err error
	switch {
	case p.Decoder != nil:
		job, err = p.decode(ctx, &m)
	case !wasDecoded:
		job, err = p.decodePlain(&m)
	}
	if job == nil {
		if wasDecoded && !errors.Is(err, ErrDecodeLater) {
			stored.origin = &m
			return stored, nil
		}
		return stored, err
	}
	if wasDecoded || job.ID == "" {
		job.ID = stored.ID
	}
	job.inherit(stored)
	return job, nil
}

// decodePlain is decode for a process without a Decoder.
func (p *Parser) decodePlain(m *Origin) (*Job, error) {
	if p.DefaultJobType == "" {
		return p.Format.Decode(m.Body)
	}
	job, wrapped, err := Wrap(m.Body, p.DefaultJobType)
	if wrapped {
		job.adopt(m)
	}
	return job, err
}

// inherit gives a job that was decoded again the state of its stored envelope. A time that has passed
// does not return, because a replay removes it.
func (j *Job) inherit(stored *Job) {
	now := time.Now().UnixMilli()
	if stored.Meta.Replayed() > 0 && j.Meta.known.deadline <= now {
		j.Meta.Delete("deadline")
	}
	if stored.Meta.known.dueAt > j.Meta.known.dueAt {
		j.Meta.Delete("dueAt")
	}
	// The other members came from the earlier decoding.
	for _, name := range [...]string{"replayed", "dueAt", "priority", "trackingRev", "publishId"} {
		if value := stored.Meta.Get(name); value != nil && j.Meta.Get(name) == nil {
			j.Meta.set(name, value)
		}
	}
	j.Attempt = stored.Attempt
	if stored.mayHaveCheckpoint() {
		*j = *j.WithCheckpoint(stored.Checkpoint())
	}
	if stored.Type != TypeUndecoded {
		j.CreatedAt = stored.CreatedAt
		j.original = stored.original
	}
}

// Size returns the size of an encoded job as max_size measures it. For a job with an [Origin], that is
// the original body, which its envelope repeats beside the decoded payload. A checkpoint does not count.
func Size(envelope []byte) int {
	job, _ := DecodeAny(envelope)
	return sizeOf(job, envelope)
}

// sizeOf is Size for a body that is decoded already. job may be nil.
func sizeOf(job *Job, body []byte) int {
	if job == nil {
		return len(body)
	}
	if job.origin == nil {
		return len(body) - job.checkpointRoom()
	}
	// The original body normally decides. The second term limits the envelope as a whole: it passes max_size once
	// the envelope exceeds headerRoom plus 2*maxExpansion times max_size. That leaves maxExpansion times max_size
	// for the payload, and as much again for the original body in base64.
	const headerRoom = 256 << 10
	size := max(len(job.origin.Body), (len(body)-headerRoom)/(2*maxExpansion))
	if job.Edited() {
		return max(size, len(job.Payload))
	}
	return size
}
