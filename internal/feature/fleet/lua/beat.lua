-- Stores a heartbeat. At the limit, a new host replaces the one that has been lost for longest.
-- @include contact
local id, body, lostAfter, retention, maxHosts = ...
local full = not redis.call('ZSCORE', seen, id) and redis.call('ZCARD', seen) >= tonumber(maxHosts)
local before = string.format('%.0f', time - (full and lostAfter or retention))
local expired = redis.call('ZRANGE', seen, '-inf', before, 'BYSCORE', 'LIMIT', 0, full and 1 or 20)
if #expired > 0 then
  redis.call('HDEL', key, unpack(expired))
  redis.call('ZREM', seen, unpack(expired))
elseif full then
  return ''
end
write('HSET', key, id, stamp .. ' ' .. body)
redis.call('ZADD', seen, stamp, id)
redis.call('PEXPIRE', key, retention)
redis.call('PEXPIRE', seen, retention)
contact()
return ''
