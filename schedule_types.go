package consumer

import (
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// Schedule publishes a job periodically. Set either Cron or Every. See [WithSchedule].
type Schedule struct {
	// Name identifies the schedule across hosts and is part of each job id.
	Name string
	// Cron has five fields, or six with leading seconds, or is a shortcut such as @daily.
	Cron string
	// Timezone is the IANA name of the zone that Cron refers to. The default is UTC.
	Timezone string
	// Every is a whole number of seconds. Ticks are its multiples since the Unix epoch.
	Every time.Duration
	// Missed is the policy for ticks that no host has published within a minute: "all", "skip", or by default "latest".
	Missed string

	// Process is the process, or without a config file the queue, that receives the jobs.
	Process string
	Type    string
	// Payload must encode to a JSON object or array. The default is {}.
	Payload any
	Meta    map[string]any
	// MaxAttempts lowers the limit of the retry policy, unless it is 0.
	MaxAttempts int
}

func internalSchedule(in Schedule) schedule.Schedule {
	return schedule.Schedule{
		Name: in.Name, Cron: in.Cron, Timezone: in.Timezone, Every: in.Every, Missed: schedule.Missed(in.Missed), Process: in.Process,
		Type: in.Type, Payload: in.Payload, Meta: in.Meta, MaxAttempts: in.MaxAttempts,
	}
}

// ScheduleStatus describes a schedule with its last and next run.
type ScheduleStatus struct {
	Name  string `json:"name"`
	Cron  string `json:"cron,omitempty"`
	Every string `json:"every,omitempty"`
	// UTC if the schedule sets none.
	Timezone string          `json:"timezone"`
	Process  string          `json:"process"`
	Type     string          `json:"type"`
	Payload  json.RawMessage `json:"payload"`
	// In the past if the schedule is overdue. While paused, the tick that would follow a resume.
	NextRun   time.Time  `json:"next_run"`
	LastRun   *time.Time `json:"last_run"` // the last published tick; nil if none is known
	LastJobID string     `json:"last_job_id,omitempty"`

	Meta map[string]json.RawMessage `json:"meta,omitempty"`
	// One of latest, all and skip.
	Missed string `json:"missed"`
	// One of config and runtime. Only runtime schedules can be changed and deleted.
	Source string `json:"source"`
	Paused bool   `json:"paused"`
	// Shadowed marks a run-time schedule that does not run, because the config has one of the same name.
	Shadowed bool `json:"shadowed,omitempty"`
	// Error says why the next tick cannot be published.
	Error string `json:"error,omitempty"`
	// LastJobError is the error of the schedule's latest dead job, unless one has succeeded since.
	LastJobError string `json:"last_job_error,omitempty"`
	// State is active, paused, overdue, failing, shadowed or unknown. It is also paused if the process is, and overdue if a tick is more
	// than a minute late. For failing, see Error and LastJobError.
	State string `json:"state"`
	// Dropped is nil unless ticks were dropped within the last day. It does not affect State.
	Dropped *DroppedTicks `json:"dropped,omitempty"`
}

func scheduleStatusOf(in schedule.Status) ScheduleStatus {
	return ScheduleStatus{
		Name: in.Name, Cron: in.Cron, Every: in.Every, Timezone: in.Timezone, Process: in.Process, Type: in.Type, Payload: in.Payload,
		NextRun: in.NextRun, LastRun: in.LastRun, LastJobID: in.LastJobID, Meta: in.Meta, Missed: string(in.Missed),
		Source: string(in.Source), Paused: in.Paused, Shadowed: in.Shadowed, Error: in.Error, LastJobError: in.LastJobError,
		State: string(in.State), Dropped: (*DroppedTicks)(in.Dropped),
	}
}

// DroppedTicks describes the ticks that were over a minute late or whose process was paused, and that Schedule.Missed
// has left out. Drops that are less than a day apart add up.
type DroppedTicks struct {
	Ticks int64 `json:"ticks"`
	// AtLeast means that there were too many ticks to count them all.
	AtLeast bool `json:"at_least,omitempty"`
	// First and Last are the times at which the first and the last of them were due.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	// Cause says why the last of them was late.
	Cause string `json:"cause"`
}

// ScheduleQuery selects schedules for [Client.Schedules]. Zero fields match all.
type ScheduleQuery struct {
	Process string
	Type    string
	// Text is a part of the name, in any case.
	Text string
	// Source is "config" or "runtime".
	Source string
	Paused *bool
	// Limit defaults to 100 more than the config has.
	Limit int
	// Cursor is Next of the previous page.
	Cursor string
	// Where has conditions on the payload and meta, as in tracking.Query.
	Where string
}

func internalScheduleQuery(in ScheduleQuery) schedule.Query {
	return schedule.Query{
		Process: in.Process, Type: in.Type, Text: in.Text, Source: schedule.Source(in.Source), Paused: in.Paused, Limit: in.Limit,
		Cursor: in.Cursor, Where: in.Where,
	}
}

// SchedulePage is one page of [Client.Schedules].
type SchedulePage struct {
	Schedules []ScheduleStatus
	// Next is empty on the last page.
	Next string
}
