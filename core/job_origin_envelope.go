package core

import (
	"bytes"
	"encoding/base64"
	"errors"
	"hash/crc32"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// An envelope carries its job's Origin in the top-level member "origin":
//
//	{"route":"orders","key":"7","timestamp":1767225600000,"headers":{…},"properties":{…},"body":"eyJ9","sum":1}
//
// body is base64 or null, and is left out if it equals the payload. A route, key or field value that
// is not UTF-8 is written as {"base64":"…"}. sum is the checksum of the type and payload that the
// message was decoded to; it shows whether a handler or an operator has changed them since.
// "decode":true means that the message is to be decoded again, and "optional" is Job.Optional.

// appendOrigin appends the member with its leading comma, if the job has an origin.
func (j *Job) appendOrigin(dst []byte) []byte {
	o := j.origin
	if o == nil {
		return dst
	}
	dst = append(dst, `,"origin":{"route":`...)
	dst = appendBytes(dst, []byte(o.Route))
	if o.Key != "" {
		dst = appendBytes(append(dst, `,"key":`...), []byte(o.Key))
	}
	if !o.Timestamp.IsZero() {
		dst = strconv.AppendInt(append(dst, `,"timestamp":`...), o.Timestamp.UnixMilli(), 10)
	}
	dst = o.Headers.AppendJSON(append(dst, `,"headers":`...))
	dst = o.Properties.AppendJSON(append(dst, `,"properties":`...))
	switch {
	case o.Body == nil:
		dst = append(dst, `,"body":null`...)
	case !j.payloadIsBody() || bytes.ContainsAny(o.Body, "\r\n"): // a line of a file or pipe loses those
		dst = base64.StdEncoding.AppendEncode(append(dst, `,"body":"`...), o.Body)
		dst = append(dst, '"')
	}
	dst = strconv.AppendUint(append(dst, `,"sum":`...), uint64(o.checksum()), 10)
	if j.Optional {
		dst = append(dst, `,"optional":true`...)
	}
	if o.decodeAgain {
		dst = append(dst, `,"decode":true`...)
	}
	return append(dst, '}')
}

func (j *Job) payloadIsBody() bool {
	return len(j.Payload) > 0 && bytes.Equal(j.Payload, j.origin.Body)
}

// Edited reports whether the job has an [Origin], and a type or payload other than the one decoded from it.
func (j *Job) Edited() bool {
	switch o := j.origin; {
	case o == nil:
		return false
	case o.isStored:
		return checksumOf(j.Type, j.Payload) != o.sum
	default:
		return j.Type != o.jobType || !bytes.Equal(j.Payload, o.payload)
	}
}

func (o *Origin) checksum() uint32 {
	if o.isStored {
		return o.sum
	}
	return checksumOf(o.jobType, o.payload)
}

func checksumOf(jobType string, payload []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE([]byte(jobType)), crc32.IEEETable, payload)
}

// AppendJSON appends the fields as a JSON object.
func (fs Fields) AppendJSON(dst []byte) []byte {
	dst = append(dst, '{')
	for i, field := range fs {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(rawjson.AppendString(dst, field.Name), ':')
		dst = field.AppendJSON(dst)
	}
	return append(dst, '}')
}

// AppendJSON appends the field's value. Text becomes a string, and other bytes {"base64":"…"}.
func (f Field) AppendJSON(dst []byte) []byte {
	switch {
	case f.Value == nil:
		return append(dst, "null"...)
	case f.JSON:
		return append(dst, f.Value...)
	}
	return appendBytes(dst, f.Value)
}

func appendBytes(dst, value []byte) []byte {
	if utf8.Valid(value) {
		return rawjson.AppendString(dst, string(value))
	}
	dst = base64.StdEncoding.AppendEncode(append(dst, `{"base64":"`...), value)
	return append(dst, `"}`...)
}

// FieldsOf reverses [Fields.AppendJSON]. It returns nil unless object starts with a JSON object.
func FieldsOf(object []byte) Fields {
	if len(object) == 0 || object[0] != '{' {
		return nil
	}
	var fields Fields
	var m rawjson.Member
	for o := rawjson.OpenObject(object, 0); o.Next(&m); {
		field := readField(m.Value.Of(object))
		field.Name = string(m.Name(object))
		fields = append(fields, field)
	}
	return fields
}

func readField(value []byte) Field {
	switch value[0] {
	case 'n':
		return Field{}
	case '"':
		return Field{Value: append([]byte{}, rawjson.Unquote(value)...)}
	}
	if members := rawjson.MemberMap(value); len(members) == 1 {
		decoded, err := base64.StdEncoding.DecodeString(rawjson.Text(members["base64"]))
		if err == nil && !utf8.Valid(decoded) {
			return Field{Value: decoded}
		}
	}
	return Field{Value: value, JSON: true}
}

// takeOrigin reads the job's origin from the unknown members, and returns the others.
func (j *Job) takeOrigin(body []byte, extra []rawjson.Member) []rawjson.Member {
	isOrigin := func(m rawjson.Member) bool { return string(m.Name(body)) == "origin" }
	for _, m := range extra {
		if isOrigin(m) {
			j.origin, j.Optional = readOrigin(m.Value.Of(body), j.Payload)
		}
	}
	if j.origin == nil {
		return extra
	}
	return slices.DeleteFunc(extra, isOrigin)
}

// readOrigin returns nil unless value has the members that appendOrigin always writes. Any other value is a
// producer's own.
func readOrigin(value, payload []byte) (o *Origin, optional bool) {
	o = &Origin{Body: payload, isStored: true}
	missing := 4
	for name, text := range rawjson.Members(value) {
		switch name {
		case "route":
			o.Route = string(readField(text).Value)
			missing--
		case "headers":
			o.Headers = FieldsOf(text)
			missing--
		case "properties":
			o.Properties = FieldsOf(text)
			missing--
		case "sum":
			sum, _ := rawjson.Int(text)
			o.sum = uint32(sum)
			missing--
		case "key":
			o.Key = string(readField(text).Value)
		case "timestamp":
			ms, _ := rawjson.Int(text)
			o.Timestamp = time.UnixMilli(ms)
		case "body":
			if !o.readBody(text) {
				return nil, false
			}
		case "optional":
			optional = text[0] == 't'
		case "decode":
			o.decodeAgain = text[0] == 't'
		}
	}
	if missing != 0 {
		return nil, false
	}
	return o, optional
}

func (o *Origin) readBody(value []byte) (ok bool) {
	if value[0] != '"' {
		o.Body = nil
		return value[0] == 'n'
	}
	body, err := base64.StdEncoding.AppendDecode([]byte{}, []byte(rawjson.Unquote(value)))
	o.Body = body
	return err == nil
}

// SplitOriginal returns the body of the job's original message, and an envelope that lacks it. A
// broker with headers can so store a dead letter as the original. The job must have an [Origin].
func (j *Job) SplitOriginal() (state, body []byte) {
	rest, origin := *j, *j.origin
	rest.origin = &origin
	origin.Body = nil
	if j.payloadIsBody() {
		rest.Payload = []byte("{}")
		origin.Body = rest.Payload
	}
	return rest.Append(nil), j.origin.Body
}

// JoinOriginal reverses [Job.SplitOriginal].
func JoinOriginal(state, body []byte) (*Job, error) {
	job, err := DecodeAny(state)
	if err != nil {
		return nil, err
	}
	if job.origin == nil {
		return nil, errors.New("the envelope has no origin")
	}
	if job.origin.Body != nil {
		if !isContainer(body) || !rawjson.Valid(body) {
			return nil, errors.New("the body is not the job's payload")
		}
		job.Payload = body
	}
	job.origin.Body = body
	return job, nil
}
