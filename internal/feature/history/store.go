package history

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// The keys of a process start with history:{PROCESS}:
//
//	:STEP:INDEX  a bucket: a hash for the STEP seconds from STEP × INDEX on
//	:writers     a sorted set with the last sequence number of each writer
//	:sampled     when a host last claimed the backlog sample
//
// A bucket has these fields, and "types", the number of its named types.
const (
	totalField   = "total"
	typePrefix   = "type:"
	backlogField = "backlog"
)

// maxWriters bounds the OS processes whose repeated writes are recognized.
const maxWriters = 2000

// resolution is a range of time and the length of its buckets, in seconds.
type resolution struct {
	name       string
	step, span int64
}

var resolutions = []resolution{{"5m", 2, 5 * 60}, {"1h", 60, 3600}, {"1d", 15 * 60, 24 * 3600}, {"1w", 2 * 3600, 7 * 24 * 3600}}

func keyOf(process string) string { return "history:{" + url.PathEscape(process) + "}" }

// luaBuckets defines eachBucket, which lets update change the unexpired buckets of a time.
var luaBuckets = func() string {
	var list strings.Builder
	for _, r := range resolutions {
		fmt.Fprintf(&list, "{%d, %d}, ", r.step, r.span)
	}
	return `
local function eachBucket(at, update)
  for _, resolution in ipairs({` + list.String() + `}) do
    local step, span = resolution[1], resolution[2]
    local index = math.floor(at / 1e6 / step)
    local bucket = string.format('%s:%.0f:%.0f', key, step, index)
    local ttl = math.floor(((index + 2) * step + span) * 1e3 - now() / 1e3)
    if ttl > 0 and update(bucket) then redis.call('PEXPIRE', bucket, string.format('%.0f', ttl)) end
  end
end
local function fold(text, combine)
  local values, pairs = {}, {}
  for position, n in string.gmatch(text, '(%d+):(%d+)') do
    if not values[position] then pairs[#pairs + 1] = position end
    values[position] = combine(values[position] or 0, tonumber(n))
  end
  for i, position in ipairs(pairs) do pairs[i] = string.format('%s:%.0f,', position, values[position]) end
  return table.concat(pairs)
end
`
}()

// addScript appends tallies to their fields, and sums a field only once it has doubled. Its time
// thus follows the size of the write, not of the bucket. An empty pair ends the summed part.
var addScript = state.NewScript(luaBuckets + fmt.Sprintf(`
local maxWriters, maxTypes, totalField, prefix, other, keep = %d, %d, %q, %q, %q, %d
`, maxWriters, maxTypes, totalField, typePrefix, typePrefix+OtherType, resolutions[len(resolutions)-1].span*1000) + `
local writer, sequence, age, total = ...
local types, writers = {select(5, ...)}, key .. ':writers'
local last = redis.call('ZSCORE', writers, writer)
if last and tonumber(last) >= tonumber(sequence) then return '' end
if not last and redis.call('ZCARD', writers) >= maxWriters then
  redis.call('ZREM', writers, redis.call('ZRANGE', writers, 0, 0)[1])
end
write('ZADD', writers, sequence, writer)
redis.call('PEXPIRE', writers, keep)

local function append(bucket, field, old, tally)
  local text = (old or '') .. tally
  if #text > 2 * (string.find(text, ',,', 1, true) or #tally) + 64 then
    text = fold(text, function(a, b) return a + b end) .. ','
  end
  write('HSET', bucket, field, text)
end
eachBucket(now() - tonumber(age), function(bucket)
  append(bucket, totalField, redis.call('HGET', bucket, totalField), total)
  for i = 1, #types, 2 do
    local field = prefix .. types[i]
    local old = redis.call('HGET', bucket, field)
    if not old and field ~= other then
      if tonumber(redis.call('HGET', bucket, 'types') or '0') < maxTypes then
        write('HINCRBY', bucket, 'types', 1)
      else
        field, old = other, redis.call('HGET', bucket, other)
      end
    end
    append(bucket, field, old, types[i + 1])
  end
  return true
end)
return ''`)

// add applies a write once. It sends the write's age, so that only the store's clock counts.
func add(ctx context.Context, store *state.Store, process, writer string, w write) error {
	args := append([]string{writer, itoa(w.sequence), itoa(time.Since(w.at).Microseconds()), w.total}, w.types...)
	_, err := store.Run(ctx, addScript, state.Call{Key: keyOf(process), Args: args})
	return err
}

var clockScript = state.NewScript(`return string.format('%.0f', now())`)

func storeTime(ctx context.Context, store *state.Store) (time.Time, error) {
	replies, err := store.Run(ctx, clockScript, state.Call{Key: "history:{}"})
	if err != nil {
		return time.Time{}, err
	}
	micros, err := strconv.ParseInt(replies[0], 10, 64)
	return time.UnixMicro(micros), err
}

// readScript returns the index to continue at, and triples of index, field and value. It stops
// early to stay short. Without a field it reads all of them.
var readScript = state.NewScript(fmt.Sprintf("local backlogField = %q", backlogField) + `
local step, index, last, field = ...
index, last = tonumber(index), tonumber(last)
local replies, size = {''}, 0
while index <= last and size < 131072 do
  local name, fields = string.format('%.0f', index), nil
  local bucket = key .. ':' .. step .. ':' .. name
  if field == '' then
    fields = redis.call('HGETALL', bucket)
  else
    local values = redis.call('HMGET', bucket, field, backlogField)
    fields = {field, values[1], backlogField, values[2]}
  end
  for i = 1, #fields, 2 do
    if fields[i + 1] then
      local n = #replies
      replies[n + 1], replies[n + 2], replies[n + 3] = name, fields[i], fields[i + 1]
      size = size + 100 + #fields[i + 1]
    end
  end
  index = index + 1
end
replies[1] = string.format('%.0f', index)
return replies`)

// scan visits the backlog and one field, or all fields, of a process's buckets from first to last.
func scan(ctx context.Context, store *state.Store, process string, step, first, last int64, field string, visit func(index int64, field, value string)) error {
	for first <= last {
		replies, err := store.Run(ctx, readScript, state.Call{Key: keyOf(process), Args: []string{itoa(step), itoa(first), itoa(last), field}})
		if err != nil {
			return err
		}
		for triple := range slices.Chunk(replies[1:], 3) {
			index, err := strconv.ParseInt(triple[0], 10, 64)
			if err != nil {
				return err
			}
			visit(index, triple[1], triple[2])
		}
		if first, err = strconv.ParseInt(replies[0], 10, 64); err != nil {
			return err
		}
	}
	return nil
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
