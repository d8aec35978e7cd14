-- Replies with the names of a lane's schedules that have been due for longer than a time.
-- @include catalog
local lane, lateMillis, limit = ...
return redis.call('ZRANGE', dueKey(lane), '-inf', millis(-tonumber(lateMillis)), 'BYSCORE', 'LIMIT', 0, limit)
