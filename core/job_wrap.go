package core

import (
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Wrap converts a plain message into a job, for processes with a default_job_type. A JSON
// object or array becomes the payload unchanged; other text becomes {"value": text}. The job
// has no ID (see jobid.Derive).
//
// Wrap behaves like Decode and reports wrapped as false in two cases: body is already an
// envelope (it has a non-null jobType and a non-null jobId or v), or it is invalid UTF-8,
// which JSON cannot represent.
func Wrap(body []byte, defaultType string) (job *Job, wrapped bool, err error) {
	var f fields
	err = f.scan(body)
	var payload []byte
	switch {
	case err != nil && !utf8.Valid(body):
		return nil, false, err
	case err == nil && f.isEnvelope(body):
		job, err = f.job(body)
		return job, false, err
	case err == nil && (f.top == '{' || f.top == '['):
		payload = f.value.Of(body)
	default:
		payload = append(rawjson.AppendString([]byte(`{"value":`), string(body)), '}')
	}
	return &Job{V: 1, Type: defaultType, Payload: payload, Attempt: 1, CreatedAt: time.Now().Unix()}, true, nil
}

func (f *fields) isEnvelope(body []byte) bool {
	given := func(s rawjson.Span) bool { return !s.Absent() && body[s.Start] != 'n' }
	return given(f.typ) && (given(f.id) || given(f.v))
}
