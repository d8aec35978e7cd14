-- Removes a heartbeat.
-- @keys :seen
local id = ...
redis.call('HDEL', key, id)
redis.call('ZREM', key .. ':seen', id)
return ''
