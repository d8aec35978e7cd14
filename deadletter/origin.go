package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
)

// appendOrigin writes the member origin of a record without a job. It has the form of an envelope's, but
// leaves the bytes to the member raw. A message that is only a body needs none.
func appendOrigin(dst []byte, origin *core.Origin) []byte {
	if origin.Body != nil && origin.Route == "" && origin.Key == "" && len(origin.Headers) == 0 {
		return dst
	}
	bare := *origin
	if bare.Body != nil {
		bare.Body = []byte{}
	}
	envelope := core.Undecoded(&bare, "").Append(nil)
	return append(append(dst, `,"origin":`...), rawjson.MemberMap(envelope)["origin"]...)
}

func readOrigin(member, body []byte) *core.Origin {
	job, err := core.Decode(fmt.Appendf(nil, `{"jobType":"any","origin":%s}`, member))
	if err != nil || job.Origin() == nil {
		return nil
	}
	origin := *job.Origin()
	if origin.Body != nil {
		origin.Body = append([]byte{}, body...)
	}
	return &origin
}

// undecoded returns the job that carries the entry's message. It is nil if the entry has a decoded job, or
// no message.
func (e *Entry) undecoded() *core.Job {
	r := &e.Record
	switch {
	case r.Job != nil && r.Job.Type == core.TypeUndecoded:
		return r.Job
	case r.Job != nil || r.Raw == nil:
		return nil
	}
	origin := *cmp.Or(r.Origin, &core.Origin{Body: r.Raw})
	origin.Route = cmp.Or(origin.Route, r.Queue)
	id := e.ID
	if id == jobid.Derive(r.Queue, r.Raw) && (r.Origin != nil || r.Source != "") { // equal bodies may be different messages
		id = jobid.Derive(r.Queue, e.Stored)
	}
	return core.Undecoded(&origin, id)
}

// For returns the entry as it is replayed to the process of a parser. If its message was not decoded, that
// is a copy with a job for the process's decoder or default job type, or with an Err. The zero Parser changes nothing.
func (e *Entry) For(target core.Parser) *Entry {
	job := e.undecoded()
	readsOnlyEnvelopes := target.Decoder == nil && target.DefaultJobType == ""
	if job == nil || target.Queue == "" || (readsOnlyEnvelopes && e.Record.Job == nil) {
		return e
	}
	replayed := *e
	replayed.Err = nil
	if target.Decoder == nil { // other workers may share its queue, and know only ordinary jobs
		var err error
		job, err = target.Parse(context.Background(), &core.Delivery{Body: job.As(target.Format).Append(nil)})
		if err != nil {
			replayed.Err = cmp.Or(e.Err, errors.New("the message is not a job, and the process has no format for it"))
			return &replayed
		}
	}
	replayed.Record.Job = job
	return &replayed
}

// Original returns the body that the producer sent, which is nil for a null value. For a job that was
// published as an envelope, it is the envelope of the last attempt.
func (e *Entry) Original() []byte {
	switch job := cmp.Or(e.Record.Job, e.undecoded()); {
	case job == nil:
		return e.Stored
	case job.Origin() != nil:
		return job.Origin().Body
	default:
		return job.Append(nil)
	}
}
