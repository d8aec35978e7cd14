package consumer

import (
	"cmp"
	"errors"
	"maps"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// Schedule returns timing with the queue, the type and the options of this definition, and with payload.
// Pass the result to [WithSchedule] or [Client.SaveSchedule]. They refuse the options [Delay], [At],
// [Deadline] and [ID], because a tick decides the time and the id of its job.
//
//go:noinline
func (d Definition[P]) Schedule(timing Schedule, payload P) Schedule {
	timing.Process = d.queue
	timing.Type = d.jobType
	timing.Payload = payload
	if len(d.defaults) > 0 {
		timing.Payload = payloadWithOptions{payload: payload, options: d.defaults}
	}
	return timing
}

// payloadWithOptions carries a definition's options inside a Schedule. They can be applied only once
// the queue's settings are known.
type payloadWithOptions struct {
	payload any
	options []PublishOption
}

// MarshalJSON encodes only the payload.
func (p payloadWithOptions) MarshalJSON() ([]byte, error) { return rawjson.Marshal(p.payload) }

// applyOptions turns the options of [Definition.Schedule] into fields. Those that are already set win.
func applyOptions(publishers *host.Publishers, entry schedule.Schedule) (schedule.Schedule, error) {
	carried, hasOptions := entry.Payload.(payloadWithOptions)
	if !hasOptions {
		return entry, nil
	}
	process, err := publishers.Destination(entry.Process)
	if err != nil {
		return entry, err
	}
	options := append([]PublishOption{ID(unsetID)}, carried.options...)
	out, err := buildJob(Request{Type: entry.Type, Payload: carried.payload, Options: options}, publishers, process)
	if err == nil {
		_, hasDeadline := out.Job.Meta.Deadline()
		if hasDeadline || out.Delay > 0 || out.Job.ID != unsetID {
			err = errors.New("a tick decides the time and the id of its job: use a definition without Delay, At, Deadline and ID")
		}
	}
	if err != nil {
		return entry, host.Errorf(ErrInvalid, "schedule %q: %w", entry.Name, err)
	}
	applied := scheduling.WithJob(entry, out.Job)
	applied.MaxAttempts = cmp.Or(entry.MaxAttempts, applied.MaxAttempts)
	maps.Copy(applied.Meta, entry.Meta)
	return applied, nil
}
