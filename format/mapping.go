package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
)

// Mapping takes the fields of a job from the parts of a message. Each field is a source:
//
//	header.NAME    a header
//	property.NAME  a property, such as type, message_id or offset
//	key, key.PATH  the message key, or a part of a key in JSON
//	route          the topic, routing key or list; also written topic or routing_key
//	timestamp      the message's time in Unix milliseconds
//	body.PATH      a part of the payload that the format has decoded
//	meta.PATH      a part of the meta that the format has decoded
//
// A path has names and array indexes between dots, as in items.0.sku; \. is a dot within a name. Of
// several sources between bars, as in "header.type | route", the first with a value counts.
type Mapping struct {
	// Type is the source of the job's type. If it has no value, the format's own type or the default
	// job type applies. A raw message has its route as its type if neither Type nor that default is set.
	Type string
	// ID is the source of the job's ID. If it has no value, the format's own ID or a derived one applies.
	ID string
	// Payload replaces the payload. A value other than an object or array becomes {"value": …}. A message
	// that has a body but lacks this source cannot be decoded.
	Payload string
	// Meta has the source of each meta member. A member whose source has no value is left out.
	Meta map[string]string
	// Retries is the source of the most retries that the producer allows: a number, or false for none.
	Retries string
	// ContentType is the source of a raw body's content type. If it has a value, only a type of JSON makes
	// the body JSON, and a broken one cannot be decoded.
	ContentType string
}

// Decoder returns a decoder that applies m to the jobs of inner, which is [Raw] if it is nil.
// It also decompresses a body whose content encoding is gzip or deflate. defaultType may be empty. The error names an invalid field of m.
func (m Mapping) Decoder(inner core.Decoder, defaultType string) (core.Decoder, error) {
	d := &mapper{inner: inner, mapping: m, defaultType: defaultType}
	if inner == nil {
		d.inner = Raw()
	}
	var errs []error
	parse := func(field, text string) source {
		read, err := parseSource(text)
		if err != nil && text != "" {
			errs = append(errs, fmt.Errorf("mapping %s %w", field, err))
		}
		return read
	}
	d.typ = parse("Type", m.Type)
	d.id = parse("ID", m.ID)
	d.payload = parse("Payload", m.Payload)
	d.retries = parse("Retries", m.Retries)
	d.contentType = parse("ContentType", m.ContentType)
	if d.contentType != nil && d.inner != Raw() {
		errs = append(errs, errors.New("mapping ContentType needs raw messages"))
	}
	for _, name := range slices.Sorted(maps.Keys(m.Meta)) {
		field := fmt.Sprintf("Meta[%q]", name)
		if err := jobmeta.CheckMappedName(name); err != nil {
			errs = append(errs, fmt.Errorf("the name of mapping %s %w", field, err))
		}
		d.meta = append(d.meta, metaSource{name: name, field: "meta." + name, read: parse(field, cmp.Or(m.Meta[name], " "))})
	}
	if errs != nil {
		return nil, errors.Join(errs...)
	}
	return d, nil
}

// mapper is the decoder of a Mapping. A source that is not mapped is nil.
type mapper struct {
	inner                core.Decoder
	typ, id, payload     source
	retries, contentType source
	meta                 []metaSource
	mapping              Mapping // Error messages quote its sources.
	defaultType          string
}

type metaSource struct {
	name, field string
	read        source
}

// encode returns a value as JSON. The engine ignores some members if they have another type.
func (s metaSource) encode(value core.Field) []byte {
	if s.name != "idempotencyKey" { // Stored keys must stay valid.
		value = unquoted(value)
	}
	switch s.name {
	case "partitionKey":
		return rawjson.AppendString(nil, textOf(value))
	case "timeoutMs", "deadline":
		text := []byte(textOf(value))
		if end, isNumber := rawjson.ScanNumber(text, 0); isNumber && end == len(text) {
			return text
		}
	}
	if value.JSON {
		return value.Value
	}
	return value.AppendJSON(make([]byte, 0, len(value.Value)+len(`""`)))
}

var _ core.QueueSplitter = (*mapper)(nil)

// Decode implements core.Decoder. Every source reads the job as the format has returned it.
func (d *mapper) Decode(ctx context.Context, m *core.Origin) (*core.Job, error) {
	inner := d.inner
	if d.contentType != nil {
		inner = typed{contentType: d.contentType}
	}
	job, err := decodeInflated(ctx, inner, m)
	if err != nil || job == nil {
		return nil, err
	}
	jobType := cmp.Or(d.typeOf(m, job), job.Type, d.defaultType)
	if d.typ == nil {
		jobType = cmp.Or(jobType, m.Route)
	}
	if m.Body == nil && job.Type == "" {
		jobType = cmp.Or(jobType, typeTombstone)
		job.Optional = true
	}
	if jobType == "" {
		return nil, fmt.Errorf("the message has no %s, which mapping.type names", d.mapping.Type)
	}
	meta := job.Meta
	id := d.text(d.id, m, job)
	switch {
	case id != "" && meta.Get("idempotencyKey") != nil:
		meta.Delete("idempotencyKey") // it stood for the format's own ID
	case id == "" && d.id != nil:
		jobmeta.ReportMissing(ctx, "id", d.mapping.ID)
	}
	for _, member := range d.meta {
		value := member.read(m, job)
		if value.Value == nil {
			jobmeta.ReportMissing(ctx, member.field, d.mapping.Meta[member.name])
			continue
		}
		if err := meta.Set(member.name, member.encode(value)); err != nil {
			return nil, err
		}
	}
	job.MaxAttempts = cmp.Or(attemptsAfter(d.text(d.retries, m, job)), job.MaxAttempts)
	if d.payload != nil {
		value := d.payload(m, job)
		if value.Value == nil && !value.JSON && m.Body != nil {
			return nil, fmt.Errorf("the message has no %s, which mapping.payload names", d.mapping.Payload)
		}
		job.Payload = rawjson.Container(value.AppendJSON(nil))
	}
	job.Type = jobType
	job.ID = cmp.Or(id, job.ID)
	job.Meta = meta
	return job, nil
}

// typeTombstone is the type of a message with a null body, if nothing else gives it one.
const typeTombstone = "tombstone"

func (d *mapper) typeOf(m *core.Origin, job *core.Job) string {
	if d.typ == nil {
		return ""
	}
	return textOf(unquoted(d.typ(m, job)))
}

// attemptsAfter returns the limit of attempts for a number of retries, or 0 to leave it to the retry policy.
func attemptsAfter(retries string) int {
	if retries == "" {
		return 0
	}
	if retries == "false" {
		return 1
	}
	n, err := strconv.ParseUint(retries, 10, 30)
	if err != nil {
		return 0
	}
	return int(n) + 1
}

func (*mapper) text(read source, m *core.Origin, job *core.Job) string {
	if read == nil {
		return ""
	}
	return textOf(read(m, job))
}

// Check serves consumer doctor.
func (d *mapper) Check(ctx context.Context) (service string, err error) {
	if checker, ok := d.inner.(interface {
		Check(context.Context) (service string, err error)
	}); ok {
		return checker.Check(ctx)
	}
	return "", nil
}

// oversizeReporter is a decoder that tells its handler of a message above max_size.
type oversizeReporter interface {
	OversizeNotice(m *core.Origin, limit int, cause string) *core.Job
}

// OversizeNotice passes on the notice of the format, if that has one. The engine calls it.
func (d *mapper) OversizeNotice(m *core.Origin, limit int, cause string) *core.Job {
	if reporter, ok := d.inner.(oversizeReporter); ok {
		return reporter.OversizeNotice(m, limit, cause)
	}
	return nil
}

// LowerQueues implements core.QueueSplitter.
func (d *mapper) LowerQueues(queue string) []string {
	if splitter, ok := d.inner.(core.QueueSplitter); ok {
		return splitter.LowerQueues(queue)
	}
	return nil
}
