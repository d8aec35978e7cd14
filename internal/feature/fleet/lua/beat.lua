-- Stores a heartbeat. At the limit, a new host replaces the one that has been lost for longest.
-- @include contact
local id, body, lostAfter, retention, maxHosts = ...
local TIDY_INTERVAL = 60000 -- how often a host removes old entries and extends the keys' lifetime

local previous = redis.call('ZSCORE', seen, id)
local tidy = not previous or math.floor(previous / TIDY_INTERVAL) ~= math.floor(time / TIDY_INTERVAL)
if tidy then
  local full = not previous and redis.call('ZCARD', seen) >= tonumber(maxHosts)
  local before = string.format('%.0f', time - (full and lostAfter or retention))
  local expired = redis.call('ZRANGE', seen, '-inf', before, 'BYSCORE', 'LIMIT', 0, full and 1 or 20)
  if #expired > 0 then
    redis.call('HDEL', key, unpack(expired))
    redis.call('ZREM', seen, unpack(expired))
  elseif full then
    return ''
  end
end
local added = write('HSET', key, id, stamp .. ' ' .. body)
redis.call('ZADD', seen, stamp, id)
if tidy or added == 1 then
  local lifetime = string.format('%.0f', retention + TIDY_INTERVAL)
  redis.call('PEXPIRE', key, lifetime)
  redis.call('PEXPIRE', seen, lifetime)
end
contact()
return ''
