-- Replies with the name, number and summary of the schedules after a number.
-- @include catalog
local after, limit = ...
if not redis.call('GET', key) then return {} end
local found, list, reply = redis.call('ZRANGE', names, '(' .. after, '+inf', 'BYSCORE', 'LIMIT', 0, limit, 'WITHSCORES'), {}, {}
for i = 1, #found, 2 do list[#list + 1] = found[i] end
local texts = readAll(summaries, list)
for i, name in ipairs(list) do
  push(reply, name, found[2 * i])
  reply[#reply + 1] = texts[i] or ''
end
return reply
