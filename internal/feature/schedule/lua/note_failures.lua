-- Stores the pairs of name and cause that follow the named arguments. An empty cause removes the name.
-- @include failures
local retentionMillis, maxNames = ...
local notes, exists = {select(3, ...)}, redis.call('GET', key)

local function remove(name)
  redis.call('HDEL', causes, name)
  redis.call('ZREM', times, name)
end

for i = 1, #notes, 2 do
  local name, cause = notes[i], notes[i + 1]
  if cause ~= '' then
    write('HSET', causes, name, cause)
    write('ZADD', times, millis(), name)
    exists = true
  elseif exists then
    remove(name)
  end
end
if not exists then return '' end

local expired = math.min(redis.call('ZCOUNT', times, '-inf', millis(retentionMillis)), 1000)
local excess = math.max(expired, redis.call('ZCARD', times) - maxNames)
if excess > 0 then
  for _, name in ipairs(redis.call('ZRANGE', times, 0, excess - 1)) do remove(name) end
end
if redis.call('ZCARD', times) == 0 then
  redis.call('DEL', key)
  return ''
end
set(key, '1', 'PX', retentionMillis)
redis.call('PEXPIRE', causes, retentionMillis)
redis.call('PEXPIRE', times, retentionMillis)
return ''
