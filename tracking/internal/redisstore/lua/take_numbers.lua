-- Reserves sequence numbers, and returns the last. A resent call only leaves a gap.
local counters, count = KEYS[1], ARGV[1]

redis.call('HDEL', counters, '') -- for a full server; see commit.lua
return redis.call('HINCRBY', counters, 'seq', count)
