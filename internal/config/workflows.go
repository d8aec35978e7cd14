package config

import (
	"time"

	"github.com/goconsumer/consumer/transport/schema"
)

// Defaults of the workflows section.
const (
	DefaultWorkflowTimeout   = 30 * 24 * time.Hour
	DefaultWorkflowRetention = 7 * 24 * time.Hour
)

// Workflows has the defaults of submitted workflows. Zero means the constants above.
type Workflows struct {
	Timeout, Retention time.Duration
}

func workflowsKey() schema.Key {
	return schema.Key{Name: "workflows", Optional: true, Doc: "Defaults for the workflows that are submitted with this config. Needs a state store.", Keys: []schema.Key{
		{Name: "timeout", Type: schema.Duration(time.Millisecond), Default: DefaultWorkflowTimeout, Doc: "How long a workflow may take before it is stopped and fails."},
		{Name: "retention", Type: schema.Duration(time.Millisecond), Default: DefaultWorkflowRetention, Doc: "How long a workflow and its results are kept after its end."},
	}}
}

func (l *loader) loadWorkflows() {
	if s := l.root.at("workflows"); s.exists() {
		l.config.Workflows = Workflows{get[time.Duration](s, "timeout"), get[time.Duration](s, "retention")}
		if !l.root.has("state") {
			s.errorf("", needsState)
		}
	}
}
