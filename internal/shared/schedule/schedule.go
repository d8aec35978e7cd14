// Package schedule defines periodic jobs and computes when they are due.
//
// Hosts publish them: see the schedules section of the config file, consumer.WithSchedule and
// consumer.Client.CreateSchedule.
package schedule

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Schedule publishes a job at every tick. Set either Cron or Every.
type Schedule struct {
	// Name identifies the schedule across hosts and is part of each job id.
	Name string
	// Cron has five fields, or six with leading seconds, or is a shortcut such as @daily.
	Cron string
	// Timezone is the IANA name of the zone that Cron refers to. The default is UTC.
	Timezone string
	// Every is a whole number of seconds. Ticks are its multiples since the Unix epoch.
	Every time.Duration
	// Missed defaults to MissedLatest.
	Missed Missed

	// Process is the process, or without a config file the queue, that receives the jobs.
	Process string
	Type    string
	// Payload must encode to a JSON object or array. The default is {}.
	Payload any
	Meta    map[string]any
	// MaxAttempts lowers the limit of the retry policy, unless it is 0.
	MaxAttempts int
}

// Missed is the policy for ticks that no host published within a minute.
type Missed string

// The policies for missed ticks.
const (
	MissedLatest Missed = "latest" // publish the most recent one, unless a newer tick is due
	MissedAll    Missed = "all"
	MissedSkip   Missed = "skip"
)

var validName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,120}$`)

// Validate returns the first error in the schedule.
func (s Schedule) Validate() error {
	switch {
	case !validName.MatchString(s.Name):
		return errors.New("the name must have 1 to 120 letters, digits, dots, dashes or underscores")
	case s.MaxAttempts < 0:
		return errors.New("the attempt limit must not be negative")
	case s.Process == "":
		return errors.New("no process is set")
	case !slices.Contains([]Missed{"", MissedLatest, MissedAll, MissedSkip}, s.Missed):
		return fmt.Errorf("missed must be latest, all or skip, not %q", s.Missed)
	}
	if _, err := s.Timetable(); err != nil {
		return err
	}
	_, err := s.Job(time.Now())
	return err
}

// JobID returns the id of a tick's job, which is the same on every host.
func (s Schedule) JobID(tick time.Time) string {
	return "sched_" + s.Name + "_" + tick.UTC().Format("20060102T150405Z")
}

// Job returns the job of a tick. Its meta has schedule, the name, and scheduledAt, the
// tick in Unix milliseconds.
func (s Schedule) Job(tick time.Time) (*core.Job, error) {
	job, err := core.NewJob(s.Type, s.Payload)
	if err != nil {
		return nil, err
	}
	job.ID = s.JobID(tick)
	job.MaxAttempts = s.MaxAttempts
	for _, key := range slices.Sorted(maps.Keys(s.Meta)) {
		if err := job.Meta.Set(key, s.Meta[key]); err != nil {
			return nil, err
		}
	}
	return job, errors.Join(job.Meta.Set("schedule", s.Name), job.Meta.Set("scheduledAt", tick.UnixMilli()))
}
