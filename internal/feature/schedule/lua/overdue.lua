-- Replies with the names of a shard's schedules that have been due for longer than a time.
-- @include catalog
local shard, lateMillis, limit = ...
return redis.call('ZRANGE', dueKey(shard), '-inf', millis(-tonumber(lateMillis)), 'BYSCORE', 'LIMIT', 0, limit)
