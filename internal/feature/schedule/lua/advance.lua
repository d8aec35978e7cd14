-- Raises a time in milliseconds to at least the given one. It replies with that time, the store's
-- own, and whether the stored time was in the future. Such a time counts as none.
local given, toleranceMillis = ...
local value, time = redis.call('GET', key) or '0', math.floor(now() / 1000)
local wasAhead = tonumber(value) > time + toleranceMillis
if wasAhead then value = '0' end
if tonumber(given) > tonumber(value) then
  value = given
  set(key, value)
end
return {value, string.format('%.0f', time), wasAhead and 'ahead' or ''}
