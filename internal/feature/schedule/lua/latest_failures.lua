-- Replies with the names of the latest failures.
-- @include failures
local retentionMillis, limit = ...
if not redis.call('GET', key) then return {} end
return redis.call('ZRANGE', times, '+inf', millis(retentionMillis), 'BYSCORE', 'REV', 'LIMIT', 0, limit)
