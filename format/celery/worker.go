package celery

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
)

// workerDecoder reads tasks for a handler that gives the original message to Celery. It applies only
// the eta. An expired task must reach Celery too, which stores its state and ends its chord.
type workerDecoder struct{ priorityLists }

// Decode implements core.Decoder.
func (workerDecoder) Decode(_ context.Context, m *core.Origin) (*core.Job, error) {
	body, err := unpack(m)
	if err != nil {
		return nil, err
	}
	job := &core.Job{Type: m.Headers.Text("task"), ID: messageID(m.Headers)}
	if job.Type == "" {
		return nil, missingTask(body)
	}
	// The payload is for operators. It stays empty if only Python can read the body.
	payload, _, err := splitBody(m, body)
	if err == nil {
		job.Payload = payload
	}
	err = readTime(job, m.Headers, "eta", "dueAt")
	if err != nil {
		return nil, fmt.Errorf("task %.200s %w", job.Type, err)
	}
	return job, nil
}

// messageID returns the task's id, with a suffix for a message that Task.replace or Task.retry has sent.
// Those keep the id, and can arrive before the run that sent them has ended. With one job id,
// idempotency and tracking would take them for that run.
func messageID(headers core.Fields) string {
	id := headers.Text("id")
	if id == "" {
		return ""
	}
	return id + suffix("replace", headers.Text("replaced_task_nesting")) + suffix("retry", headers.Text("retries"))
}

func suffix(name, count string) string {
	if count == "" || count == "0" {
		return ""
	}
	return "." + name + "-" + count
}
