package drivertest

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// job returns a job with the given ID and an empty payload.
func (k *kit) job(id, jobType string) *core.Job {
	k.Helper()
	j, err := core.NewJob(jobType, nil)
	if err != nil {
		k.Fatalf("make job: %v", err)
	}
	j.ID = id
	return j
}

// jobs returns n jobs with the IDs name-0, name-1 and so on.
func (k *kit) jobs(n int, name, jobType string) []*core.Job {
	k.Helper()
	out := make([]*core.Job, n)
	for i := range out {
		out[i] = k.job(fmt.Sprintf("%s-%d", name, i), jobType)
	}
	return out
}

func (k *kit) decode(body []byte) *core.Job {
	k.Helper()
	j, err := core.Decode(body)
	if err != nil {
		k.Fatalf("decode: %v", err)
	}
	return j
}

func (k *kit) setMeta(j *core.Job, key string, value any) {
	k.Helper()
	if err := j.Meta.Set(key, value); err != nil {
		k.Fatalf("set meta.%s: %v", key, err)
	}
}

func envelope(j *core.Job) core.Message {
	p, _ := j.Meta.Priority()
	return core.Message{Body: j.Append(nil), ID: j.ID, Type: j.Type, Key: j.Meta.PartitionKey(), Priority: p}
}

// ids returns the job IDs of ds.
func ids(ds []*core.Delivery) []string {
	return slicex.Map(ds, func(d *core.Delivery) string { return idOf(d.Body) })
}

func idOf(body []byte) string {
	if id := jobIDOf(body); id != "" {
		return id
	}
	return fmt.Sprintf("%.40q", body)
}

// deadRecord builds a dead letter for d as the engine would.
func (k *kit) deadRecord(d *core.Delivery) *core.DeadRecord {
	k.Helper()
	j := k.decode(d.Body)
	return &core.DeadRecord{
		Job: j, Error: "kit: no more", Reason: jobrun.ReasonFailed, At: time.Now(),
		Queue: k.b.Queue, Process: k.b.Process, Transport: "kit", Source: d.Ref,
	}
}

// next returns the envelope for d's next attempt.
func (k *kit) next(d *core.Delivery) []byte {
	k.Helper()
	j := k.decode(d.Body)
	j.Attempt++
	return j.Append(nil)
}
