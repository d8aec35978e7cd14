package schedule

import (
	"context"
	"crypto/rand"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/notify"
	"github.com/goconsumer/consumer/internal/state"
)

// MaxSize limits the encoded definition of a run-time schedule, in bytes.
const MaxSize = 16 << 10

const (
	maxSchedules = 100_000
	maxLanes     = 1000 // bounds the reply to a poll
	chunkSize    = 200  // schedules in one script, which keeps it short
)

var errConflict = errors.New("the schedule is being changed by someone else")

// catalog keeps the run-time schedules in the state store.
type catalog struct {
	store   *state.Store
	changed chan struct{} // see feature
}

// denied matches the replies of Redis versions to a command that the ACL lacks.
var denied = regexp.MustCompile(`NOPERM|ACL failure|can't run this command`)

func (c catalog) run(ctx context.Context, script *state.Script, args ...string) ([]string, error) {
	replies, err := c.store.Run(ctx, script, state.Call{Key: catalogKey, Args: args})
	if err != nil && denied.MatchString(err.Error()) {
		return nil, core.Setupf("run-time schedules need the state store ACL listed in docs/stores.md: %s", err)
	}
	return replies, err
}

// records runs a script that returns the store's time and records. It leaves out the missing ones.
func (c catalog) records(ctx context.Context, script *state.Script, args ...string) (found []record, now time.Time, err error) {
	replies, err := c.run(ctx, script, args...)
	if err != nil {
		return nil, now, err
	}
	for fields := range slices.Chunk(replies[1:], recordWidth) {
		if r := decodeRecord(fields); r.revision != "" {
			found = append(found, r)
		}
	}
	return found, time.UnixMilli(parseMillis(replies[0])), nil
}

// load returns nil if there is no such schedule.
func (c catalog) load(ctx context.Context, name string) (r *record, now time.Time, err error) {
	found, now, err := c.records(ctx, loadScript, name)
	if len(found) == 0 {
		return nil, now, err
	}
	return &found[0], now, nil
}

// activeLane is empty for a schedule that is in no lane.
func activeLane(r *record) string {
	if r == nil || r.Paused {
		return ""
	}
	return r.Lane.String()
}

// save replaces old, which is nil for a new schedule. It returns errConflict if old is out of date.
func (c catalog) save(ctx context.Context, old, r *record) error {
	table, tableErr := r.timetable()
	summaryText, contentText, err := r.encode()
	if err = errors.Join(tableErr, err); err != nil {
		return err
	}
	if size := len(summaryText) + len(contentText); size > MaxSize && (old == nil || old.Paused == r.Paused) {
		return host.Errorf(core.ErrTooLarge, "schedule %s is %d bytes with its payload and meta, and the limit is %d", r.name, size, MaxSize)
	}
	expected, position := "", time.UnixMilli(r.position)
	if old != nil {
		expected = old.revision
	}
	return c.write(ctx, saveScript, r.name, expected, rand.Text()[:12], summaryText, contentText, activeLane(old), activeLane(r),
		formatMillis(position), formatMillis(table.Next(position)), strconv.Itoa(maxSchedules), strconv.Itoa(maxLanes))
}

func (c catalog) delete(ctx context.Context, old *record) error {
	return c.write(ctx, deleteScript, old.name, old.revision, activeLane(old))
}

func (c catalog) write(ctx context.Context, script *state.Script, args ...string) error {
	replies, err := c.run(ctx, script, args...)
	switch {
	case err != nil:
		return err
	case replies[0] == "conflict":
		return errConflict
	case replies[0] == "schedules":
		return host.Errorf(host.ErrInvalid, "the limit of %d run-time schedules is reached: delete some first", maxSchedules)
	case replies[0] == "lanes":
		return host.Errorf(host.ErrInvalid, "the limit of %d queues with active run-time schedules is reached", maxLanes)
	}
	notify.Wake(c.changed)
	return nil
}

// modify calls change with the stored schedule, or nil, and repeats that after errConflict.
func (c catalog) modify(ctx context.Context, name string, change func(old *record, now time.Time) error) error {
	for { // each conflict is another caller's success
		old, now, err := c.load(ctx, name)
		if err == nil {
			err = change(old, now)
		}
		if !errors.Is(err, errConflict) || ctx.Err() != nil {
			return err
		}
	}
}
