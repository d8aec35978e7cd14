package keyspace

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// WithListPriority sets a missing meta.priority to that of the job's ready list, so that
// the job keeps its priority when it is stored elsewhere.
func (k *Keys) WithListPriority(body []byte, list int) []byte {
	if p, ok := k.listPriority(list); ok {
		if job, err := core.Decode(body); err == nil && setDefaultPriority(job, p) {
			body = job.Append(nil)
		}
	}
	return body
}

// RecordWithListPriority is WithListPriority for a dead letter. It does not modify r.
func (k *Keys) RecordWithListPriority(r *core.DeadRecord, list int) *core.DeadRecord {
	p, ok := k.listPriority(list)
	if !ok || r.Job == nil {
		return r
	}
	job := *r.Job
	if !setDefaultPriority(&job, p) {
		return r
	}
	record := *r
	record.Job = &job
	return &record
}

// setDefaultPriority sets the priority of a job that has none, and reports whether it did.
func setDefaultPriority(job *core.Job, p core.Priority) bool {
	if _, set := job.Meta.Priority(); set || job.Format == core.FormatDelayQueue {
		return false
	}
	return job.Meta.Set("priority", p.String()) == nil
}

// WithPHPFields appends __id and __retry_num if PHP workers share the keys. Their retry
// code throws on a job without these fields and loses it. Existing fields keep their bytes.
func (k *Keys) WithPHPFields(body []byte, retries int) []byte {
	if !k.swoolefy {
		return body
	}
	members := rawjson.MemberMap(body)
	if len(members) == 0 {
		return body // the body is not an envelope
	}
	out := bytes.Clone(body[:bytes.LastIndexByte(body, '}')])
	if members["__id"] == nil {
		var random [16]byte
		_, _ = rand.Read(random[:]) // never fails
		out = append(out, `,"__id":"`...)
		out = append(hex.AppendEncode(out, random[:]), '"')
	}
	if members["__retry_num"] == nil {
		out = append(out, `,"__retry_num":`...)
		out = append(out, byte('0'+retries))
	}
	return append(out, '}')
}
