// Package celery, for applications, reads the tasks of Celery's protocol 2, from RabbitMQ and Redis.
//
// A job has the task's name and id, and the payload {"args": […], "kwargs": {…}}. eta, expires and the
// time limit become its delay, deadline and timeout. No result is stored, and no other task is started,
// so a task with a chain, chord or callback is an error. So is a serializer other than JSON.
//
// With the key celery.worker, the handler is the Python library's Celery worker, which does all of that
// from the original message.
package celery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Decoder returns the decoder of Celery tasks.
func Decoder() core.Decoder { return decoder{defaultLists()} }

type decoder struct{ priorityLists }

var _ core.QueueSplitter = decoder{}

// Decode implements core.Decoder.
func (decoder) Decode(_ context.Context, m *core.Origin) (*core.Job, error) {
	body, err := unpack(m)
	if err != nil {
		return nil, err
	}
	job := &core.Job{Type: m.Headers.Text("task"), ID: m.Headers.Text("id")}
	if job.Type == "" {
		return nil, missingTask(body)
	}
	job.Payload, err = payloadOf(m, body)
	if err == nil {
		err = readTimes(job, m.Headers)
	}
	if err != nil {
		return nil, fmt.Errorf("task %.200s %w", job.Type, err)
	}
	return job, nil
}

func missingTask(body []byte) error {
	if value, ok := rawjson.Trimmed(body); ok && rawjson.At(value, "task") != nil {
		return errors.New("the Celery task has protocol 1: set task_protocol = 2 in its producer")
	}
	return errors.New("not a Celery task: it has no header task")
}

// payloadOf reads [args, kwargs, embed]. Its errors continue a sentence about the task.
func payloadOf(m *core.Origin, body []byte) ([]byte, error) {
	payload, embed, err := splitBody(m, body)
	if err != nil {
		return nil, err
	}
	for _, name := range [...]string{"chain", "chord", "callbacks", "errbacks"} {
		if isSet(rawjson.At(embed, name)) {
			return nil, fmt.Errorf("is not run, because it has %s, which only a Celery worker can continue", describe(name))
		}
	}
	return payload, nil
}

// splitBody returns the arguments as a payload, and the tasks that follow. Its errors continue a sentence about the task.
func splitBody(m *core.Origin, body []byte) (payload, embed []byte, err error) {
	contentType := m.Properties.Text("content_type")
	if contentType == "application/x-python-serialize" {
		return nil, nil, errors.New("has a pickle body, which only Python can read: set task_serializer = 'json' in its producer")
	}
	body, err = decompress(body, m.Headers.Text("compression"))
	if err != nil {
		return nil, nil, err
	}
	parts, ok := rawjson.Trimmed(body)
	if !ok {
		return nil, nil, fmt.Errorf("has a body of type %.100q that is not valid JSON: set task_serializer = 'json' in its producer, and send no NaN", contentType)
	}
	args, kwargs, embed := rawjson.At(parts, "0"), rawjson.At(parts, "1"), rawjson.At(parts, "2")
	if parts[0] != '[' || !startsWith(args, '[') || !startsWith(kwargs, '{') {
		return nil, nil, errors.New("has a body that is not [args, kwargs, embed]")
	}
	return slices.Concat([]byte(`{"args":`), args, []byte(`,"kwargs":`), kwargs, []byte("}")), embed, nil
}

func startsWith(value []byte, c byte) bool { return len(value) > 0 && value[0] == c }

// isSet reports whether a member of embed has a task. The last task of a chain has an empty list.
func isSet(value []byte) bool {
	return !rawjson.IsNull(value) && (value[0] != '[' || rawjson.At(value, "0") != nil)
}

func describe(member string) string {
	switch member {
	case "callbacks":
		return "callbacks (link)"
	case "errbacks":
		return "errbacks (link_error)"
	}
	return "a " + member
}

// readTimes sets the meta members for eta, expires and timelimit.
func readTimes(job *core.Job, headers core.Fields) error {
	err := cmp.Or(readTime(job, headers, "eta", "dueAt"), readTime(job, headers, "expires", "deadline"))
	if err != nil {
		return err
	}
	if limits, ok := headers.Find("timelimit"); ok && limits.JSON {
		hard, soft := seconds(rawjson.At(limits.Value, "0")), seconds(rawjson.At(limits.Value, "1"))
		if ms := rawjson.Saturate(cmp.Or(hard, soft) * 1000); ms > 0 {
			_ = job.Meta.Set("timeoutMs", ms)
		}
	}
	return nil
}

// readTime sets a meta member to the time in a header, rounded up so that the job is never early.
func readTime(job *core.Job, headers core.Fields, header, member string) error {
	text := headers.Text(header)
	if text == "" {
		return nil
	}
	at, ok := parseTime(text)
	if !ok {
		return fmt.Errorf("has an %s that is not an ISO 8601 time", header)
	}
	ms := at.Add(time.Millisecond - 1).UnixMilli()
	// The value 0 would mean that there is no such time.
	return job.Meta.Set(member, max(ms, 1))
}

// parseTime reads Python's isoformat. Like Celery, it takes a time without a zone for UTC.
func parseTime(text string) (at time.Time, ok bool) {
	for _, layout := range [...]string{time.RFC3339, "2006-01-02T15:04:05"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, true
		}
	}
	return rawjson.ISOTime(text)
}

func seconds(value []byte) float64 {
	if rawjson.IsNull(value) {
		return 0
	}
	return rawjson.Float(value)
}
