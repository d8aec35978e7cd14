-- Stores pairs of id and body, and drops the entries that are too old or too many.
-- key is a hash of the bodies by id. key:order scores the ids with the time of their first write.
-- @keys :order
local limit, retention = ...
local entries, order = {select(3, ...)}, key .. ':order'

local newest = redis.call('ZRANGE', order, -1, -1, 'WITHSCORES')[2]
local score = math.max(now(), tonumber(newest or '0'))
for i = 1, #entries, 2 do
  if not redis.call('ZSCORE', order, entries[i]) then
    score = score + 1
    write('ZADD', order, string.format('%.0f', score), entries[i])
  end
  write('HSET', key, entries[i], entries[i + 1])
end

local expired = redis.call('ZCOUNT', order, '-inf', string.format('%.0f', now() - retention * 1000))
local excess = math.max(expired, redis.call('ZCARD', order) - limit)
if excess > 0 then
  local ids = redis.call('ZRANGE', order, 0, excess - 1)
  redis.call('HDEL', key, unpack(ids))
  redis.call('ZREM', order, unpack(ids))
end
redis.call('PEXPIRE', key, retention)
redis.call('PEXPIRE', order, retention)
return ''
