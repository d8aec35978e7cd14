-- Keeps "paused", or the time of the last resume. It uses only string commands, as everything does
-- that a schedule of the config needs. A resume in the future comes from a wrong clock.
local action, toleranceMillis = ...
local value, time = redis.call('GET', key), math.floor(now() / 1000)
if action == 'pause' then
  value = 'paused'
elseif action == 'resume' and value == 'paused' or (tonumber(value or '') or 0) > time + toleranceMillis then
  value = string.format('%.0f', time)
else
  return value
end
set(key, value)
return value
