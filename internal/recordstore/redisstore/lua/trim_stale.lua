-- Forgets the stale messages that were due before a time, and returns their number.
local stale = KEYS[1]
local before, limit = unpack(ARGV)

local names = redis.call('ZRANGEBYSCORE', stale, '-inf', before, 'LIMIT', 0, limit)
if #names > 0 then
  redis.call('ZREM', stale, unpack(names))
end
return #names
