-- Stores a definition if the schedule still has the expected revision. The lane of a paused
-- schedule is empty. A lease in the same lane stays, so a change does not repeat a tick.
-- @include catalog
local name, expected, revision, summary, content, oldLane, lane, position, due, maxSchedules, maxLanes = ...
local p = decode(redis.call('HGET', progress, name)) or {revision = '', position = '0', last = '0', owner = ''}
if p.revision == revision then return 'ok' end
if p.revision ~= expected then return 'conflict' end
local listed, first = redis.call('ZSCORE', names, name), redis.call('ZSCORE', lanes, lane)
if not listed and redis.call('ZCARD', names) >= tonumber(maxSchedules) then return 'schedules' end
if lane ~= '' and not first and redis.call('ZCARD', lanes) >= tonumber(maxLanes) then return 'lanes' end

if not listed then write('ZADD', names, write('HINCRBY', sequence, 'last', 1), name) end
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
noteTime(p.position)
set(key, '1')
return 'ok'
