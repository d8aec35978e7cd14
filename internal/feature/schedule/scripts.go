package schedule

import "github.com/goconsumer/consumer/internal/state"

// catalogKey is a string that exists while there are run-time schedules. Readers check it first,
// so a user who may only use strings is denied nothing. These keys start with it:
//
//	:summaries, :contents  hashes of JSON by name
//	:progress              hash by name: revision, position, last run, lease owner and error
//	:names                 sorted set of names by the number that :sequence gave them
//	:due:LANE              sorted set of the lane's active schedules, by next tick or end of lease
//	:lanes                 sorted set of lanes, by a time no later than their first due time
//
// A due time only says when to look at a schedule. Its position decides which ticks are published.
const catalogKey = "{schedules}"

const luaCommon = `
local summaries, contents, progress = key .. ':summaries', key .. ':contents', key .. ':progress'
local names, lanes = key .. ':names', key .. ':lanes'
local function dueKey(lane) return key .. ':due:' .. lane end
local function millis(later) return string.format('%.0f', math.floor(now() / 1000) + (later or 0)) end
local function later(a, b) return tonumber(a) > tonumber(b) and a or b end
local function decode(text)
  local revision, position, last, owner, failure = string.match(text or '', '^(%S+) (%d+) (%d+) (%S*) (.*)$')
  return revision and {revision = revision, position = position, last = last, owner = owner, failure = failure}
end
local function encode(p) return table.concat({p.revision, p.position, p.last, p.owner, p.failure}, ' ') end
local function push(list, a, b) list[#list + 1] = a; list[#list + 1] = b end
local function writeAll(command, target, list) if #list > 0 then write(command, target, unpack(list)) end end
local function readAll(hash, list) return #list > 0 and redis.call('HMGET', hash, unpack(list)) or {} end
local function records(list)
  local reply, a, b, c = {millis()}, readAll(summaries, list), readAll(contents, list), readAll(progress, list)
  for i, name in ipairs(list) do
    push(reply, name, a[i] or '')
    push(reply, b[i] or '', c[i] or '')
  end
  return reply, c
end
local function reindex(lane)
  local first = redis.call('ZRANGE', dueKey(lane), 0, 0, 'WITHSCORES')
  if first[1] then write('ZADD', lanes, first[2], lane) else redis.call('ZREM', lanes, lane) end
end
local function leave(lane, name)
  redis.call('ZREM', dueKey(lane), name)
  if redis.call('ZCARD', dueKey(lane)) == 0 then redis.call('ZREM', lanes, lane) end
end
`

// loadScript returns the time and the named records.
var loadScript = state.NewScript(luaCommon + `
return (records(redis.call('GET', key) and {...} or {}))`)

// scanScript returns the name, number and summary of the schedules after a number.
var scanScript = state.NewScript(luaCommon + `
local after, limit = ...
if not redis.call('GET', key) then return {} end
local found, list, reply = redis.call('ZRANGE', names, '(' .. after, '+inf', 'BYSCORE', 'LIMIT', 0, limit, 'WITHSCORES'), {}, {}
for i = 1, #found, 2 do list[#list + 1] = found[i] end
local texts = readAll(summaries, list)
for i, name in ipairs(list) do
  push(reply, name, found[2 * i])
  reply[#reply + 1] = texts[i] or ''
end
return reply`)

// saveScript stores a definition if the schedule still has the expected revision. The lane of a
// paused schedule is empty. A lease in the same lane stays, so a change does not repeat a tick.
var saveScript = state.NewScript(luaCommon + `
local name, expected, revision, summary, content, oldLane, lane, position, due, maxSchedules, maxLanes = ...
local p = decode(redis.call('HGET', progress, name)) or {revision = '', position = '0', last = '0', owner = ''}
if p.revision == revision then return 'ok' end
if p.revision ~= expected then return 'conflict' end
local listed, first = redis.call('ZSCORE', names, name), redis.call('ZSCORE', lanes, lane)
if not listed and redis.call('ZCARD', names) >= tonumber(maxSchedules) then return 'schedules' end
if lane ~= '' and not first and redis.call('ZCARD', lanes) >= tonumber(maxLanes) then return 'lanes' end
if not listed then write('ZADD', names, write('HINCRBY', key .. ':sequence', 'last', 1), name) end
if lane ~= oldLane then
  leave(oldLane, name)
  p.owner = ''
end
p.revision, p.position, p.failure = revision, later(p.position, position), ''
write('HSET', summaries, name, summary)
write('HSET', contents, name, content)
write('HSET', progress, name, encode(p))
if lane ~= '' and p.owner == '' then
  write('ZADD', dueKey(lane), due, name)
  if not first or tonumber(due) < tonumber(first) then write('ZADD', lanes, due, lane) end
end
set(key, '1')
return 'ok'`)

var deleteScript = state.NewScript(luaCommon + `
local name, expected, lane = ...
local p = decode(redis.call('HGET', progress, name))
if p and p.revision ~= expected then return 'conflict' end
leave(lane, name)
for _, hash in ipairs({summaries, contents, progress}) do redis.call('HDEL', hash, name) end
redis.call('ZREM', names, name)
if redis.call('ZCARD', names) == 0 then redis.call('DEL', key, key .. ':sequence') end
return 'ok'`)

// pollScript returns the lanes that are due within a time, each with the milliseconds until then.
var pollScript = state.NewScript(`
if not redis.call('GET', key) then return {} end
local time = math.floor(now() / 1000)
local found = redis.call('ZRANGE', key .. ':lanes', '-inf', string.format('%.0f', time + tonumber((...))), 'BYSCORE', 'WITHSCORES')
for i = 2, #found, 2 do found[i] = string.format('%.0f', tonumber(found[i]) - time) end
return found`)

// leaseScript returns the time and the first due records of a lane, and postpones them by a lease.
var leaseScript = state.NewScript(luaCommon + `
local lane, owner, lease, limit = ...
local list = redis.call('ZRANGE', dueKey(lane), '-inf', millis(), 'BYSCORE', 'LIMIT', 0, limit)
local reply, texts = records(list)
local fields, scores, expiry = {}, {}, millis(tonumber(lease))
for i, name in ipairs(list) do
  local p = decode(texts[i])
  if p then
    p.owner = owner
    push(fields, name, encode(p))
    push(scores, expiry, name)
  else
    redis.call('ZREM', dueKey(lane), name)
  end
end
writeAll('HSET', progress, fields)
writeAll('ZADD', dueKey(lane), scores)
reindex(lane)
return reply`)

var renewScript = state.NewScript(luaCommon + `
local lane, owner, lease = ...
local list, scores = {select(4, ...)}, {}
local texts, expiry = readAll(progress, list), millis(tonumber(lease))
for i, name in ipairs(list) do
  local p = decode(texts[i])
  if p and p.owner == owner then push(scores, expiry, name) end
end
writeAll('ZADD', dueKey(lane), scores)
return ''`)

// finishScript records what was published, and ends the leases that the owner still holds. A
// schedule that has changed meanwhile is due at once, so that its next tick is computed again.
var finishScript = state.NewScript(luaCommon + `
local args, list, fields, scores = {...}, {}, {}, {}
local lane, owner = args[1], args[2]
for at = 3, #args, 6 do list[#list + 1] = args[at] end
local texts = readAll(progress, list)
for i, name in ipairs(list) do
  local p, revision, position, last, due, failure = decode(texts[i]), unpack(args, 6 * i - 2, 6 * i + 2)
  if p then
    p.position, p.last = later(p.position, position), later(p.last, last)
    if p.owner == owner then
      if p.revision == revision then p.failure = failure else due = millis() end
      p.owner = ''
      push(scores, due, name)
    end
    push(fields, name, encode(p))
  end
end
writeAll('HSET', progress, fields)
writeAll('ZADD', dueKey(lane), scores)
reindex(lane)
return ''`)
