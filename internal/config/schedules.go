package config

import (
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/transport/schema"
)

func schedulesKey() schema.Key {
	return schema.Key{Name: "schedules", Doc: "Jobs that hosts publish periodically. Needs a state store.", Each: &schema.Key{Name: "schedule", Keys: []schema.Key{
		{Name: "cron", Type: schema.NonEmpty(), Doc: "Five cron fields, six with leading seconds, or a shortcut such as @daily."},
		{Name: "timezone", Type: schema.NonEmpty(), Doc: "IANA time zone of the cron expression. The default is UTC."},
		{Name: "every", Type: schema.Duration(time.Second), Doc: "Interval in whole seconds, instead of cron."},
		{Name: "missed", Type: schema.Enum("latest", "all", "skip"), Default: "latest", Doc: "Which ticks are still published when they are more than a minute late."},
		{Name: "process", Type: schema.Name(), Doc: "Process or topic that receives the jobs. Required."},
		{Name: "type", Type: schema.NonEmpty(), Doc: "Job type. Required."},
		{Name: "payload", Type: jsonType(), Doc: "Payload of each job, a mapping or a list."},
		{Name: "meta", Type: jsonType(), Doc: "Meta of each job, a mapping."},
	}}}
}

func (l *loader) loadSchedules() {
	for _, s := range l.root.at("schedules").children() {
		l.config.Schedules = append(l.config.Schedules, loadSchedule(s))
	}
	if len(l.config.Schedules) > 0 && !l.root.has("state") {
		l.root.errorf("schedules", needsState)
	}
}

func loadSchedule(s section) schedule.Schedule {
	s.require("process", "type")
	entry := schedule.Schedule{
		Name: s.name, Cron: get[string](s, "cron"), Timezone: get[string](s, "timezone"), Every: get[time.Duration](s, "every"),
		Missed: schedule.Missed(get[string](s, "missed")), Type: get[string](s, "type"),
		Payload: json.RawMessage(get[string](s, "payload")), Meta: map[string]any{},
	}
	entry.Process = get[string](s, "process")
	if !s.loader.root.at("topics").has(entry.Process) {
		s.reference("process", "processes")
	}
	meta := rawjson.MemberMap([]byte(get[string](s, "meta")))
	if s.at("meta").exists() && meta == nil {
		s.errorf("meta", "must be a mapping")
	}
	for key, value := range meta {
		entry.Meta[key] = value
	}
	// A missing or invalid key has its own error already.
	if err := entry.Validate(); err != nil && len(s.own.invalid) == 0 && entry.Process != "" && entry.Type != "" {
		s.errorf("", "is invalid: %s", err)
	}
	return entry
}

// jsonType is any YAML value. It produces the value's JSON encoding as a string.
func jsonType() *schema.Type { return &schema.Type{Kind: valuekind.JSON, Parse: schema.String().Parse} }
