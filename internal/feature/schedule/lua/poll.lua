-- Replies with how far the clock has gone back, and with each shard that is due within a time and
-- the time until then. Without schedules the reply is empty. catalog.lua describes the keys.
-- @keys :lanes :sequence
local withinMillis = ...
if not redis.call('GET', key) then return {} end
local time = math.floor(now() / 1000)
local reply = {string.format('%.0f', (redis.call('HGET', key .. ':sequence', 'clock') or time) - time)}
local found = redis.call('ZRANGE', key .. ':lanes', '-inf', string.format('%.0f', time + withinMillis), 'BYSCORE', 'WITHSCORES')
for i = 1, #found, 2 do
  reply[i + 1], reply[i + 2] = found[i], string.format('%.0f', found[i + 1] - time)
end
return reply
