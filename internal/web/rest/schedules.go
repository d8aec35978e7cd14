package rest

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/units"
	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

type scheduleStatus struct {
	schedule.Status
	PayloadText string `json:"payload_text,omitempty" doc:"The payload byte for byte, for an editor. In payload, it lacks the spaces between its values."`
}

func describeSchedule(s schedule.Status) scheduleStatus {
	return scheduleStatus{Status: s, PayloadText: string(s.Payload)}
}

type scheduleList struct {
	Items      []scheduleStatus `json:"items" nullable:"false" doc:"The schedules of the config, then the runtime schedules, oldest first."`
	NextCursor string           `json:"next_cursor,omitempty" doc:"Absent on the last page."`
	Error      string           `json:"error,omitempty" doc:"Why the last runs, the pauses and the runtime schedules are missing."`
}

type listSchedulesInput struct {
	JobScope
	Text   string   `query:"q" doc:"Text in the name, in any case."`
	Where  []string `query:"where,explode" doc:"Exact conditions such as payload.orderId=4711 or meta.tenantId=acme. All must hold."`
	Source string   `query:"source" enum:"config,runtime"`
	State  string   `query:"state" enum:"active,paused"`
	Limit  int      `query:"limit" minimum:"1" maximum:"1000" doc:"The default is 100 more than the config has."`
	Cursor string   `query:"cursor" doc:"next_cursor of the previous page."`
}

// ScheduleDefinition has the keys of a schedule in the config. huma reads only exported embedded types.
type ScheduleDefinition struct {
	Cron     string                     `json:"cron,omitempty" doc:"Five cron fields, six with leading seconds, or a shortcut such as @daily. Set this or every."`
	Timezone string                     `json:"timezone,omitempty" doc:"IANA time zone of cron. The default is UTC. Not allowed with every."`
	Every    string                     `json:"every,omitempty" doc:"Interval in whole seconds, such as 90s, 10m or 1d."`
	Missed   schedule.Missed            `json:"missed,omitempty" enum:"latest,all,skip" doc:"Which ticks are still published when they are more than a minute late. The default is latest."`
	Process  string                     `json:"process,omitempty" doc:"Optional if exactly one process takes the type."`
	Type     string                     `json:"type" minLength:"1"`
	Payload  json.RawMessage            `json:"payload,omitempty" doc:"An object or an array. The whole schedule has at most 16 KiB."`
	Meta     map[string]json.RawMessage `json:"meta,omitempty" maxProperties:"100"`
}

type newSchedule struct {
	Name string `json:"name" doc:"1 to 120 letters, digits, dots, dashes or underscores."`
	ScheduleDefinition
}

type saveScheduleInput struct {
	NamePath
	MustExist bool `query:"must_exist" doc:"Answer 404 instead of creating the schedule."`
	Body      ScheduleDefinition
}

type scheduleRun struct {
	JobID string `json:"job_id"`
}

func addSchedules(a *API) {
	handlers := &scheduleHandlers{a.service.Schedules, a.confiner, a.publisher}
	handle(a, operation("GET /schedules", "list-schedules", "List schedules with their last and next runs"), handlers.listSchedules)
	create := operation("POST /schedules", "create-schedule", "Create a runtime schedule")
	create.DefaultStatus = http.StatusCreated
	handle(a, create, func(ctx context.Context, in *struct{ Body newSchedule }) (scheduleStatus, error) {
		return handlers.defineSchedule(ctx, in.Body.Name, in.Body.ScheduleDefinition, a.service.Schedules.Create)
	})
	handle(a, operation("GET /schedules/{name}", "get-schedule", "Get a schedule"),
		func(ctx context.Context, in *NamePath) (scheduleStatus, error) {
			status, err := a.service.Schedules.Get(ctx, in.Name)
			return describeSchedule(status), scheduleProblem(err)
		})
	handle(a, operation("PUT /schedules/{name}", "save-schedule", "Create or replace a runtime schedule; a pause stays"),
		func(ctx context.Context, in *saveScheduleInput) (scheduleStatus, error) {
			if in.MustExist {
				return handlers.defineSchedule(ctx, in.Name, in.Body, handlers.replaceSchedule)
			}
			return handlers.defineSchedule(ctx, in.Name, in.Body, a.service.Schedules.SaveKeepingAttempts)
		})
	handleChange(a, operation("DELETE /schedules/{name}", "delete-schedule", "Delete a runtime schedule"),
		func(ctx context.Context, in *NamePath) error {
			return scheduleProblem(a.service.Schedules.Delete(ctx, in.Name))
		})
	handle(a, operation("POST /schedules/{name}/pause", "pause-schedule", "Pause a schedule on all hosts"), handlers.pauseSchedule(true))
	handle(a, operation("POST /schedules/{name}/resume", "resume-schedule", "Resume a schedule with its next tick"), handlers.pauseSchedule(false))
	handle(a, operation("POST /schedules/{name}/run", "run-schedule", "Publish a schedule's job now"),
		func(ctx context.Context, in *NamePath) (scheduleRun, error) {
			id, err := a.service.Schedules.Run(ctx, in.Name)
			return scheduleRun{id}, scheduleProblem(err)
		})
}

type scheduleHandlers struct {
	schedules *scheduling.Feature
	confiner  *confiner
	publisher *publisher
}

func (h *scheduleHandlers) listSchedules(ctx context.Context, in *listSchedulesInput) (scheduleList, error) {
	where, err := joinWhere(in.Where)
	if err != nil {
		return scheduleList{}, err
	}
	query := schedule.Query{Process: in.Process, Type: in.Type, Text: in.Text, Where: where, Source: schedule.Source(in.Source), Limit: in.Limit, Cursor: in.Cursor}
	if in.State != "" {
		query.Paused = new(in.State == "paused")
	}
	found, err := h.schedules.List(ctx, query)
	if errors.Is(err, host.ErrInvalid) {
		return scheduleList{}, err
	}
	body := scheduleList{Items: []scheduleStatus{}, NextCursor: found.Next}
	for _, status := range found.Schedules {
		body.Items = append(body.Items, describeSchedule(status))
	}
	if err != nil { // the schedules of the config are known without the state store
		body.Error = mask.URL(err.Error())
	}
	return body, nil
}

func (h *scheduleHandlers) defineSchedule(ctx context.Context, name string, d ScheduleDefinition,
	store func(context.Context, schedule.Schedule) (schedule.Status, error),
) (scheduleStatus, error) {
	process, err := h.publisher.destination(newJob{Process: d.Process, Type: d.Type})
	if err != nil {
		return scheduleStatus{}, err
	}
	entry := schedule.Schedule{
		Name: name, Cron: d.Cron, Timezone: d.Timezone, Missed: d.Missed,
		Process: process.Name, Type: d.Type, Payload: d.Payload, Meta: map[string]any{},
	}
	if d.Every != "" {
		entry.Every, err = units.ParseDuration(d.Every)
		if err != nil {
			return scheduleStatus{}, badRequest("every is %q: %s", d.Every, err)
		}
	}
	job := &core.Job{Type: d.Type}
	for key, value := range d.Meta {
		if err := jobrequest.SetMeta(job, key, value); err != nil {
			return scheduleStatus{}, err
		}
		entry.Meta[key] = value
	}
	for _, name := range dropTrustedMeta(job) {
		delete(entry.Meta, name)
	}
	if err := h.confiner.checkNewJob(grantOf(ctx), process.Name, job); err != nil {
		return scheduleStatus{}, err
	}
	status, err := store(ctx, entry)
	return describeSchedule(status), scheduleProblem(err)
}

// replaceSchedule keeps the attempt limit, which a request can neither see nor set.
func (h *scheduleHandlers) replaceSchedule(ctx context.Context, entry schedule.Schedule) (schedule.Status, error) {
	status, err := h.schedules.Update(ctx, entry.Name, func(stored *schedule.Schedule) {
		entry.MaxAttempts = stored.MaxAttempts
		*stored = entry
	})
	if errors.Is(err, schedule.ErrUnknown) {
		err = host.Errorf(schedule.ErrUnknown, "no schedule is named %q: it may have been deleted", entry.Name)
	}
	return status, err
}

func (h *scheduleHandlers) pauseSchedule(paused bool) func(context.Context, *NamePath) (scheduleStatus, error) {
	return func(ctx context.Context, in *NamePath) (scheduleStatus, error) {
		status, err := h.schedules.SetPaused(ctx, in.Name, paused)
		return describeSchedule(status), scheduleProblem(err)
	}
}

func scheduleProblem(err error) error {
	switch {
	case errors.Is(err, schedule.ErrUnknown):
		return problem(http.StatusNotFound, "%s", err)
	case errors.Is(err, schedule.ErrExists), errors.Is(err, schedule.ErrInConfig):
		return problem(http.StatusConflict, "%s", err)
	}
	return err
}
