package celery

import (
	"encoding/json"

	"github.com/goconsumer/consumer/core"
)

// oversizeType is the job type that the Python library handles by failing a task.
const oversizeType = "consumer.too_large"

// oversizeNotice is a task without its arguments.
type oversizeNotice struct {
	Error      string          `json:"error"`
	Headers    map[string]any  `json:"headers"`
	Properties map[string]any  `json:"properties"`
	Canvas     json.RawMessage `json:"canvas"` // the chain, chord and errbacks; null if they are unreadable or too large
}

// OversizeNotice returns the job that fails a task above limit bytes, or nil if m is no task. The engine calls it.
func (workerDecoder) OversizeNotice(m *core.Origin, limit int, cause string) *core.Job {
	body, err := unpack(m)
	if err != nil || m.Headers.Text("task") == "" || m.Headers.Text("id") == "" {
		return nil
	}
	notice := oversizeNotice{Error: cause, Headers: valuesOf(m.Headers), Properties: valuesOf(m.Properties)}
	_, canvas, err := splitBody(m, body)
	// The notice must fit the limit too.
	if err == nil && len(canvas) <= limit/2 {
		notice.Canvas = canvas
	}
	job, err := core.NewJob(oversizeType, notice)
	if err != nil {
		return nil
	}
	return job
}

func valuesOf(fields core.Fields) map[string]any {
	values := make(map[string]any, len(fields))
	for _, field := range fields {
		if field.JSON || field.Value == nil {
			values[field.Name] = json.RawMessage(field.Value)
		} else {
			values[field.Name] = string(field.Value)
		}
	}
	return values
}
