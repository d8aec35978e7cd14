-- Stores the report of an owner as "time text", and deletes the reports whose lifetime has ended.
-- @keys :ends
local owner, lifetime, text = ...
local ends, millis = key .. ':ends', math.floor(now() / 1000)

write('ZADD', ends, string.format('%.0f', millis + lifetime), owner)
write('HSET', key, owner, string.format('%.0f %s', millis, text))
for _, ended in ipairs(redis.call('ZRANGE', ends, '-inf', string.format('%.0f', millis), 'BYSCORE')) do
  redis.call('HDEL', key, ended)
  redis.call('ZREM', ends, ended)
end

local last = redis.call('ZRANGE', ends, 0, 0, 'REV', 'WITHSCORES')[2]
if last then
  local ttl = string.format('%.0f', last - millis)
  redis.call('PEXPIRE', key, ttl)
  redis.call('PEXPIRE', ends, ttl)
end
return ''
