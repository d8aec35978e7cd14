-- Replies with the age of the oldest heartbeat in ms; see contact.lua.
-- @keys :seen
local oldest = redis.call('ZRANGE', key .. ':seen', 0, 0, 'WITHSCORES')[2]
return string.format('%.0f', oldest and math.floor(now() / 1000) - oldest or 0)
