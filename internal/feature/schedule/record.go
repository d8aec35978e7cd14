package schedule

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// record is a run-time schedule as the catalog keeps it.
type record struct {
	name string
	summary
	content
	progress
	wasDue int64 // the due time that a lease has replaced, in Unix milliseconds; 0 without a lease
	damage error // why the stored text cannot be read; such a record can still be replaced or deleted
}

// summary is what a listing filters by. It is stored apart from the content, which is larger.
type summary struct {
	timing
	Missed  schedule.Missed `json:"missed,omitempty"`
	Process string          `json:"process"`
	Type    string          `json:"type"`
	Paused  bool            `json:"paused,omitempty"`
	Shard   shard           `json:"lane"`
}

type timing struct {
	Cron     string        `json:"cron,omitempty"`
	Timezone string        `json:"timezone,omitempty"`
	Every    time.Duration `json:"every_ns,omitempty"`
}

type content struct {
	Payload     json.RawMessage            `json:"payload,omitempty"`
	Meta        map[string]json.RawMessage `json:"meta,omitempty"`
	MaxAttempts int                        `json:"max_attempts,omitempty"`
}

// progress is the part that publishing changes. Times are Unix milliseconds on the store's clock.
type progress struct {
	revision          string // new after each change of the definition; empty if the schedule does not exist
	position, lastRun int64
	failure           string
}

// newRecord encodes a valid schedule.
func newRecord(entry schedule.Schedule) (record, error) {
	job, err := entry.Job(time.Now())
	if err != nil {
		return record{}, err
	}
	r := record{
		name:    entry.Name,
		summary: summary{timing: timing{entry.Cron, entry.Timezone, entry.Every}, Missed: entry.Missed, Process: entry.Process, Type: entry.Type},
		content: content{Payload: job.Payload, Meta: map[string]json.RawMessage{}, MaxAttempts: entry.MaxAttempts},
	}
	for key := range entry.Meta {
		r.Meta[key] = job.Meta.Get(key)
	}
	return r, nil
}

func (r *record) schedule() schedule.Schedule {
	entry := schedule.Schedule{
		Name: r.name, Cron: r.Cron, Timezone: r.Timezone, Every: r.Every, Missed: r.Missed,
		Process: r.Process, Type: r.Type, Payload: r.Payload, Meta: map[string]any{}, MaxAttempts: r.MaxAttempts,
	}
	for key, value := range r.Meta {
		entry.Meta[key] = value
	}
	return entry
}

// timetable can fail for a stored schedule, for example on a host that lacks its time zone.
func (r *record) timetable() (*schedule.Timetable, error) {
	if r.damage != nil {
		return nil, r.damage
	}
	return r.schedule().Timetable()
}

// timeline returns the timeline from the schedule's position on.
func (r *record) timeline(table *schedule.Timetable) timeline {
	line := timeline{schedule: r.schedule(), table: table}
	if r.position == r.lastRun { // Otherwise the last run may be of another timing.
		return line.afterRun(time.UnixMilli(r.lastRun))
	}
	return line
}

func (r *record) encode() (summaryText, contentText string, err error) {
	summaryJSON, summaryErr := rawjson.Marshal(r.summary)
	// An encoder would remove the spaces in the payload, so that is added afterwards.
	rest := r.content
	rest.Payload = nil
	contentJSON, contentErr := rawjson.Marshal(rest)
	if err := errors.Join(summaryErr, contentErr); err != nil {
		return "", "", err
	}
	if r.Payload != nil { // A damaged record has none.
		contentJSON = append(rawjson.AppendMember(bytes.TrimSuffix(contentJSON, []byte("}")), "payload", r.Payload), '}')
	}
	return string(summaryJSON), string(contentJSON), nil
}

func decodeRecord(name, summaryText, contentText string, p progress) record {
	r := record{name: name, progress: p}
	err := errors.Join(json.Unmarshal([]byte(summaryText), &r.summary), json.Unmarshal([]byte(contentText), &r.content))
	if err != nil {
		r.damage = fmt.Errorf("read the stored definition: %w", err)
	}
	return r
}

func decodeListing(name string, number int64, summaryText string) listing {
	l := listing{name: name, number: number}
	_ = json.Unmarshal([]byte(summaryText), &l.summary) // load reports a damaged record
	return l
}
