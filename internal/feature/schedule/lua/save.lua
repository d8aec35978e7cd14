-- Stores a definition if the schedule still has the expected revision. The shard of a paused
-- schedule is empty. A lease in the same shard stays, so a change does not repeat a tick.
-- @include catalog
local name, expected, revision, summary, content, oldShard, shard, position, due, maxSchedules, maxShards = ...
local p = decode(redis.call('HGET', progress, name)) or {revision = '', position = '0', last = '0', owner = ''}
if p.revision == revision then return 'ok' end
if p.revision ~= expected then return 'conflict' end
local listed, first = redis.call('ZSCORE', names, name), redis.call('ZSCORE', shards, shard)
if not listed and redis.call('ZCARD', names) >= tonumber(maxSchedules) then return 'schedules' end
if shard ~= '' and not first and redis.call('ZCARD', shards) >= tonumber(maxShards) then return 'lanes' end

if not listed then write('ZADD', names, write('HINCRBY', sequence, 'last', 1), name) end
if shard ~= oldShard then
  leave(oldShard, name)
  p.owner = ''
end
p.revision, p.position, p.failure = revision, later(p.position, position), ''
write('HSET', summaries, name, summary)
write('HSET', contents, name, content)
write('HSET', progress, name, encode(p))
if shard ~= '' and p.owner == '' then
  write('ZADD', dueKey(shard), due, name)
  if not first or tonumber(due) < tonumber(first) then write('ZADD', shards, due, shard) end
end
noteTime(p.position)
set(key, '1')
return 'ok'
