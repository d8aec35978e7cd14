-- Replies with "age text" for each report, with the age in milliseconds.
local stored, reports = redis.call('HGETALL', key), {}
for i = 2, #stored, 2 do
  local space = stored[i]:find(' ', 1, true)
  local age = math.max(now() / 1000 - stored[i]:sub(1, space - 1), 0)
  reports[#reports + 1] = string.format('%.0f', age) .. stored[i]:sub(space)
end
return reports
