package consumer

import (
	"cmp"
	"context"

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

// CreateSchedule adds a schedule to the state store, outside any transaction of [Client.WithTx].
// The running workers of its queue publish it, starting with its next tick.
func (c *Client) CreateSchedule(ctx context.Context, entry Schedule) (ScheduleStatus, error) {
	return storeSchedule(ctx, c, entry, false)
}

// SaveSchedule is [Client.CreateSchedule] that replaces a schedule of the same name. A paused
// schedule stays paused, and saving the same timing again neither skips nor repeats a tick.
func (c *Client) SaveSchedule(ctx context.Context, entry Schedule) (ScheduleStatus, error) {
	return storeSchedule(ctx, c, entry, true)
}

// Schedule returns one schedule of the client's config or of the state store.
func (c *Client) Schedule(ctx context.Context, name string) (ScheduleStatus, error) {
	return onService(withoutTx(c), func(s *wiring.Service) (ScheduleStatus, error) {
		found, err := s.Schedules.Get(ctx, name)
		return scheduleStatusOf(found), err
	})
}

// Schedules returns a page of the schedules of the client's config and of the state store.
func (c *Client) Schedules(ctx context.Context, query ScheduleQuery) (SchedulePage, error) {
	query.Process = cmp.Or(query.Process, c.queue)
	return onService(withoutTx(c), func(s *wiring.Service) (SchedulePage, error) {
		page, err := s.Schedules.List(ctx, internalScheduleQuery(query))
		return SchedulePage{Schedules: convertAll(page.Schedules, scheduleStatusOf), Next: page.Next}, err
	})
}

// PauseSchedule stops a schedule on all hosts. For one from [WithSchedule], the client needs that option too.
func (c *Client) PauseSchedule(ctx context.Context, name string) error {
	_, err := onService(c, func(s *wiring.Service) (schedule.Status, error) { return s.Schedules.SetPaused(ctx, name, true) })
	return err
}

// ResumeSchedule continues a paused schedule with its next tick.
func (c *Client) ResumeSchedule(ctx context.Context, name string) error {
	_, err := onService(c, func(s *wiring.Service) (schedule.Status, error) { return s.Schedules.SetPaused(ctx, name, false) })
	return err
}

// RunSchedule publishes a schedule's job now, with a new id. The ticks are not affected.
func (c *Client) RunSchedule(ctx context.Context, name string) (jobID string, err error) {
	return onService(c, func(s *wiring.Service) (string, error) { return s.Schedules.Run(ctx, name) })
}

// DeleteSchedule removes a schedule from the state store. Jobs that it has published stay.
func (c *Client) DeleteSchedule(ctx context.Context, name string) error {
	_, err := onService(c, func(s *wiring.Service) (struct{}, error) { return struct{}{}, s.Schedules.Delete(ctx, name) })
	return err
}

func storeSchedule(ctx context.Context, c *Client, entry Schedule, mayReplace bool) (ScheduleStatus, error) {
	entry.Process = cmp.Or(entry.Process, c.queue)
	return onService(c, func(service *wiring.Service) (ScheduleStatus, error) {
		applied, err := applyOptions(service.Publishers, internalSchedule(entry))
		if err != nil {
			return ScheduleStatus{}, err
		}
		store := service.Schedules.Create
		if mayReplace {
			store = service.Schedules.Save
		}
		stored, err := store(ctx, applied)
		return scheduleStatusOf(stored), err
	})
}
