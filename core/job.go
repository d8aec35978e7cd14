package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/jsonloss"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
)

// Job is a decoded envelope. Decode and Append preserve the payload, unknown fields and
// unmodified meta members byte for byte.
type Job struct {
	V           int64           // envelope version; defaults to 1; not validated
	ID          string          // jobId
	Type        string          // jobType
	Payload     json.RawMessage // a JSON object or array
	Meta        Meta
	Attempt     int    // one-based
	MaxAttempts int    // 0 = use the process's retry policy
	CreatedAt   int64  // Unix seconds; 0 is valid; Created also reads other units
	Format      Format // the format that Append writes; "" = FormatJob
	Optional    bool   // set by a Decoder: without a handler, the job is skipped instead of dead-lettered
	createdUs   int64  // CreatedAt in microseconds; see SetCreated
	extra       []byte // unknown top-level members in arrival order, each as `,"key":value`
	original    *original
	origin      *Origin
}

// NewJob returns a job with a new ID, attempt 1 and the current time. A json.RawMessage or
// []byte payload is used as raw JSON; any other is marshalled without HTML escaping. The
// result must be an object or array; nil becomes {}. A value that JSON would lose, such as that of an
// unexported field, is an error.
func NewJob(jobType string, payload any) (*Job, error) {
	raw, err := rawjson.Marshal(payload)
	if err == nil {
		err = jsonloss.Check(payload)
	}
	if err != nil {
		return nil, fmt.Errorf("marshal payload of %q: %w", jobType, err)
	}
	if len(raw) == 0 || string(raw) == "null" {
		raw = []byte("{}")
	}
	j := &Job{V: 1, ID: jobid.New(), Type: jobType, Payload: raw, Attempt: 1}
	j.SetCreated(time.Now())
	if err := j.validate(rawjson.IsRaw(payload)); err != nil {
		return nil, err
	}
	return j, nil
}

// check returns an error if a job built in code would not encode to a valid envelope.
func (j *Job) check() error { return j.validate(true) }

// validate is check with an optional syntax scan, which a marshalled payload does not need.
func (j *Job) validate(scanPayload bool) error {
	switch {
	case j == nil:
		return errors.New("job is nil")
	case j.Type == "":
		return errors.New("job has no jobType")
	case !utf8.ValidString(j.Type) || !utf8.ValidString(j.ID):
		return fmt.Errorf("job %q: jobType and jobId must be UTF-8", j.Type)
	case len(j.Payload) == 0: // written as {}
		return nil
	case scanPayload && !rawjson.Valid(j.Payload):
		return fmt.Errorf("job %q: payload is not valid JSON", j.Type)
	}
	if first := j.Payload[rawjson.SkipSpace(j.Payload, 0)]; first != '{' && first != '[' {
		return fmt.Errorf("job %q: payload must be a JSON object or list", j.Type)
	}
	return nil
}
