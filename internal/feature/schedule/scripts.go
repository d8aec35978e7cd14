package schedule

import (
	"context"
	"embed"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// catalogKey starts the keys that lua/catalog.lua describes.
const catalogKey = "{schedules}"

//go:embed lua/*.lua
var sources embed.FS

var (
	advanceScript = state.LoadScript(sources, "advance")
	pauseScript   = state.LoadScript(sources, "pause")

	loadScript    = state.LoadScript(sources, "load")
	scanScript    = state.LoadScript(sources, "scan")
	saveScript    = state.LoadScript(sources, "save")
	deleteScript  = state.LoadScript(sources, "delete")
	pollScript    = state.LoadScript(sources, "poll")
	leaseScript   = state.LoadScript(sources, "lease")
	renewScript   = state.LoadScript(sources, "renew")
	finishScript  = state.LoadScript(sources, "finish")
	rewindScript  = state.LoadScript(sources, "rewind")
	overdueScript = state.LoadScript(sources, "overdue")

	noteFailuresScript   = state.LoadScript(sources, "note_failures")
	readFailuresScript   = state.LoadScript(sources, "read_failures")
	latestFailuresScript = state.LoadScript(sources, "latest_failures")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) advance(ctx context.Context, key string, to int64) (reading, error) {
	replies, err := s.Run(ctx, advanceScript, state.Call{Key: key, Args: []string{itoa(to), itoa(clockTolerance.Milliseconds())}})
	if err != nil {
		return reading{}, err
	}
	return parseReading(replies), nil
}

func (s scripts) read(ctx context.Context, keys ...string) (all []reading, err error) {
	calls := make([]state.Call, len(keys))
	for i, key := range keys {
		calls[i] = state.Call{Key: key, Args: []string{"0", itoa(clockTolerance.Milliseconds())}}
	}
	replies, err := s.Run(ctx, advanceScript, calls...)
	for fields := range slices.Chunk(replies, 3) {
		all = append(all, parseReading(fields))
	}
	return all, err
}

func parseReading(fields []string) reading {
	return reading{value: parseNumber(fields[0]), now: time.UnixMilli(parseNumber(fields[1])), wasAhead: fields[2] != ""}
}

func (s scripts) pause(ctx context.Context, name string, action pauseAction) (paused bool, resumed int64, err error) {
	args := []string{string(action), itoa(clockTolerance.Milliseconds())}
	replies, err := s.Run(ctx, pauseScript, state.Call{Key: state.Key("schedule", name, "") + ":pause", Args: args})
	if err != nil {
		return false, 0, err
	}
	return replies[0] == "paused", parseNumber(replies[0]), nil
}

// call runs a script of the catalog, which may use the due times of the given shards.
func (s scripts) call(ctx context.Context, script *state.Script, shards []string, args ...string) ([]string, error) {
	call := state.Call{Key: catalogKey, Args: args}
	for _, shard := range shards {
		call.Keys = append(call.Keys, ":due:"+shard)
	}
	return s.Run(ctx, script, call)
}

func (s scripts) load(ctx context.Context, names ...string) ([]record, time.Time, error) {
	return decodeRecords(s.call(ctx, loadScript, nil, names...))
}

// decodeRecords reads the store's time and then records. It leaves out the missing ones.
func decodeRecords(replies []string, err error) (found []record, now time.Time, _ error) {
	if err != nil {
		return nil, now, err
	}
	for fields := range slices.Chunk(replies[1:], 5) {
		name, summary, content, parts := fields[0], fields[1], fields[2], strings.SplitN(fields[3], " ", 5)
		if len(parts) < 5 {
			continue
		}
		p := progress{revision: parts[0], position: parseNumber(parts[1]), lastRun: parseNumber(parts[2]), failure: parts[4]}
		r := decodeRecord(name, summary, content, p)
		r.wasDue = parseNumber(fields[4])
		found = append(found, r)
	}
	return found, time.UnixMilli(parseNumber(replies[0])), nil
}

func (s scripts) scan(ctx context.Context, after int64, limit int) (found []listing, err error) {
	replies, err := s.call(ctx, scanScript, nil, itoa(after), strconv.Itoa(limit))
	for fields := range slices.Chunk(replies, 3) {
		found = append(found, decodeListing(fields[0], parseNumber(fields[1]), fields[2]))
	}
	return found, err
}

func (s scripts) save(ctx context.Context, r revision) error {
	return refusal(s.call(ctx, saveScript, []string{r.oldShard, r.shard}, r.name, r.expected, r.id, r.summary, r.content, r.oldShard, r.shard,
		formatMillis(r.position), formatMillis(r.due), strconv.Itoa(r.maxSchedules), strconv.Itoa(r.maxShards)))
}

func (s scripts) delete(ctx context.Context, old *record) error {
	shard := activeShard(old)
	return refusal(s.call(ctx, deleteScript, []string{shard}, old.name, old.revision, shard))
}

func refusal(replies []string, err error) error {
	if err != nil {
		return err
	}
	return map[string]error{"conflict": errConflict, "schedules": errTooManySchedules, "lanes": errTooManyShards}[replies[0]]
}

func (s scripts) poll(ctx context.Context, within time.Duration) (*agenda, error) {
	replies, err := s.call(ctx, pollScript, nil, itoa(within.Milliseconds()))
	if len(replies) == 0 {
		return nil, err
	}
	a := &agenda{clockBack: time.Duration(parseNumber(replies[0])) * time.Millisecond}
	for pair := range slices.Chunk(replies[1:], 2) {
		a.shards = append(a.shards, dueShard{name: pair[0], wait: time.Duration(parseNumber(pair[1])) * time.Millisecond})
	}
	return a, nil
}

func (s scripts) overdue(ctx context.Context, shard string, late time.Duration, limit int) ([]string, error) {
	return s.call(ctx, overdueScript, []string{shard}, shard, itoa(late.Milliseconds()), strconv.Itoa(limit))
}

func (s scripts) lease(ctx context.Context, l lease, limit int) ([]record, time.Time, error) {
	return decodeRecords(s.call(ctx, leaseScript, []string{l.shard}, l.shard, l.owner, itoa(l.duration.Milliseconds()), strconv.Itoa(limit)))
}

func (s scripts) renew(ctx context.Context, l lease, names []string) error {
	args := append([]string{l.shard, l.owner, itoa(l.duration.Milliseconds())}, names...)
	_, err := s.call(ctx, renewScript, []string{l.shard}, args...)
	return err
}

func (s scripts) finish(ctx context.Context, l lease, outcomes []outcome) error {
	args := []string{l.shard, l.owner}
	for _, o := range outcomes {
		args = append(args, o.name, o.revision, itoa(o.position), itoa(o.lastRun), formatMillis(o.due), o.failure)
	}
	_, err := s.call(ctx, finishScript, []string{l.shard}, args...)
	return err
}

func (s scripts) rewind(ctx context.Context, shard string, names []string) error {
	args := append([]string{shard, itoa(clockTolerance.Milliseconds())}, names...)
	_, err := s.call(ctx, rewindScript, []string{shard}, args...)
	return err
}

func (s scripts) endRewind(ctx context.Context) error { return s.rewind(ctx, "", nil) }

func (s scripts) callOnList(ctx context.Context, script *state.Script, list failureList, args ...string) ([]string, error) {
	return s.Run(ctx, script, state.Call{Key: list.key, Args: append([]string{itoa(list.retention.Milliseconds())}, args...)})
}

func (s scripts) noteFailures(ctx context.Context, list failureList, failures []failure) error {
	args := []string{strconv.Itoa(list.limit)}
	for _, f := range failures {
		args = append(args, f.name, f.cause)
	}
	_, err := s.callOnList(ctx, noteFailuresScript, list, args...)
	return err
}

func (s scripts) readFailures(ctx context.Context, list failureList, names []string) (found []failure, err error) {
	replies, err := s.callOnList(ctx, readFailuresScript, list, names...)
	for fields := range slices.Chunk(replies, 3) {
		found = append(found, failure{name: fields[0], at: time.UnixMilli(parseNumber(fields[1])), cause: fields[2]})
	}
	return found, err
}

func (s scripts) latestFailures(ctx context.Context, list failureList, limit int) ([]string, error) {
	return s.callOnList(ctx, latestFailuresScript, list, strconv.Itoa(limit))
}

// parseNumber reads a number that a script wrote, or 0. Redis may print a score with an exponent.
func parseNumber(text string) int64 {
	number, _ := strconv.ParseFloat(text, 64)
	return int64(number)
}

func formatMillis(t time.Time) string { return itoa(max(t.UnixMilli(), 0)) }

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
