-- Follows a clock that has gone back. Of the schedules whose names follow the named arguments,
-- those that are ahead by more than the tolerance continue from now. Without names it records
-- that all schedules have been corrected.
-- @include catalog
local shard, toleranceMillis = ...
local list, fields, scores = {select(3, ...)}, {}, {}
if #list == 0 and redis.call('GET', key) then write('HSET', sequence, 'clock', millis()) end

local texts, limit = readAll(progress, list), tonumber(millis(tonumber(toleranceMillis)))
for i, name in ipairs(list) do
  local p = decode(texts[i])
  if p and tonumber(p.position) > limit then
    p.position = millis()
    push(fields, name, encode(p))
  end
  if tonumber(redis.call('ZSCORE', dueKey(shard), name) or 0) > limit then push(scores, millis(), name) end
end
writeAll('HSET', progress, fields)
writeAll('ZADD', dueKey(shard), scores)
if #scores > 0 then reindex(shard) end
return ''
