-- Replies with "age text" for each report whose lifetime has not ended, with the age in milliseconds.
-- @keys :ends
local millis = math.floor(now() / 1000)
local ended = {}
for _, owner in ipairs(redis.call('ZRANGE', key .. ':ends', '-inf', string.format('%.0f', millis), 'BYSCORE')) do
  ended[owner] = true
end

local stored, reports = redis.call('HGETALL', key), {}
for i = 2, #stored, 2 do
  if not ended[stored[i - 1]] then
    local space = stored[i]:find(' ', 1, true)
    local age = math.max(millis - stored[i]:sub(1, space - 1), 0)
    reports[#reports + 1] = string.format('%.0f', age) .. stored[i]:sub(space)
  end
end
return reports
