-- Removes a heartbeat. Returns '1' if it was there.
-- @keys :seen
local id = ...
local removed = redis.call('HDEL', key, id)
redis.call('ZREM', key .. ':seen', id)
return tostring(removed)
