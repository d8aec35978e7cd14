package consumer

import (
	"cmp"
	"context"

	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Errors of the operations on schedules, for errors.Is.
var (
	// ErrUnknownSchedule means that no schedule has the given name.
	ErrUnknownSchedule = schedule.ErrUnknown
	// ErrScheduleExists means that [Client.CreateSchedule] was given a name that is in use.
	ErrScheduleExists = schedule.ErrExists
	// ErrScheduleInConfig means that the name belongs to the config file or to [WithSchedule].
	ErrScheduleInConfig = schedule.ErrInConfig
)

// ScheduleStatus describes a schedule with its last and next run.
//
// Its fields are:
//
//	Name string
//	Cron string
//	Every string
//	Timezone string // UTC if the schedule sets none.
//	Process string
//	Type string
//	Payload json.RawMessage
//	NextRun time.Time // In the past if the schedule is overdue. While paused, the tick that would follow a resume.
//	LastRun *time.Time // the last published tick; nil if none is known
//	LastJobID string
//	Meta map[string]json.RawMessage
//	Missed Missed // One of latest, all, skip.
//	Source Source // One of config, runtime. Only runtime schedules can be changed and deleted.
//	Paused bool
//	Shadowed bool // Shadowed marks a run-time schedule that does not run, because the config has one of the same name.
//	Error string // Error says why the next tick cannot be published.
//	LastJobError string // LastJobError is the error of the schedule's latest dead job, unless one has succeeded since.
//	State State // One of active, paused, overdue, failing, shadowed, unknown. paused: see paused, or ticks wait for a paused process. overdue: a tick is more than a minute late. failing: see error and last_job_error.
//	Dropped *Dropped // Dropped is nil unless ticks were dropped within the last day. It does not affect State.
type ScheduleStatus = schedule.Status

// ScheduleQuery selects schedules for [Client.Schedules].
//
// Its fields are:
//
//	Process string
//	Type string
//	Text string // Text is a part of the name, in any case.
//	Source Source
//	Paused *bool
//	Limit int // Limit defaults to 100 more than the config has.
//	Cursor string // Cursor is Next of the previous page.
//	Where string // Where has conditions on the payload and meta, as in tracking.Query.
type ScheduleQuery = schedule.Query

// SchedulePage is one page of [Client.Schedules].
//
// Its fields are:
//
//	Schedules []ScheduleStatus
//	Next string // Next is empty on the last page.
type SchedulePage = schedule.Page

// CreateSchedule adds a schedule to the state store, outside any transaction of [Client.WithTx].
// The running workers of its queue publish it, starting with its next tick.
//
//go:noinline
func (c *Client) CreateSchedule(ctx context.Context, entry Schedule) (ScheduleStatus, error) {
	return storeSchedule(ctx, c, entry, (*scheduling.Feature).Create)
}

// SaveSchedule is [Client.CreateSchedule] that replaces a schedule of the same name. A paused
// schedule stays paused, and saving the same timing again neither skips nor repeats a tick.
//
//go:noinline
func (c *Client) SaveSchedule(ctx context.Context, entry Schedule) (ScheduleStatus, error) {
	return storeSchedule(ctx, c, entry, (*scheduling.Feature).Save)
}

// Schedule returns one schedule of the client's config or of the state store.
func (c *Client) Schedule(ctx context.Context, name string) (ScheduleStatus, error) {
	return onService(c, func(s *wiring.Service) (ScheduleStatus, error) { return s.Schedules.Get(ctx, name) })
}

// Schedules returns a page of the schedules of the client's config and of the state store.
func (c *Client) Schedules(ctx context.Context, query ScheduleQuery) (SchedulePage, error) {
	query.Process = cmp.Or(query.Process, c.queue)
	return onService(c, func(s *wiring.Service) (SchedulePage, error) { return s.Schedules.List(ctx, query) })
}

// PauseSchedule stops a schedule on all hosts. For one from [WithSchedule], the client needs that option too.
func (c *Client) PauseSchedule(ctx context.Context, name string) error {
	_, err := onService(c, func(s *wiring.Service) (ScheduleStatus, error) { return s.Schedules.SetPaused(ctx, name, true) })
	return err
}

// ResumeSchedule continues a paused schedule with its next tick.
func (c *Client) ResumeSchedule(ctx context.Context, name string) error {
	_, err := onService(c, func(s *wiring.Service) (ScheduleStatus, error) { return s.Schedules.SetPaused(ctx, name, false) })
	return err
}

// RunSchedule publishes a schedule's job now, with a new id. The ticks are not affected.
func (c *Client) RunSchedule(ctx context.Context, name string) (jobID string, err error) {
	return onService(c, func(s *wiring.Service) (string, error) { return s.Schedules.Run(ctx, name) })
}

// DeleteSchedule removes a schedule from the state store. Jobs that it has published stay.
//
//go:noinline
func (c *Client) DeleteSchedule(ctx context.Context, name string) error {
	return useService(c, func(service *wiring.Service) error {
		return service.Schedules.Delete(ctx, name)
	})
}

func storeSchedule(ctx context.Context, c *Client, entry Schedule, store func(*scheduling.Feature, context.Context, Schedule) (ScheduleStatus, error)) (ScheduleStatus, error) {
	entry.Process = cmp.Or(entry.Process, c.queue)
	return onService(c, func(service *wiring.Service) (ScheduleStatus, error) {
		applied, err := applyOptions(service, entry)
		if err != nil {
			return ScheduleStatus{}, err
		}
		return store(service.Schedules, ctx, applied)
	})
}
