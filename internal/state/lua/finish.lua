-- Marks a key done, unless it is done already. With a lifetime of 0 it deletes a key that has the value.
local DONE = string.byte('D')
-- @each
local value, ttlMillis = ...
if ttlMillis ~= '0' then
  local old = set(key, value, 'GET', 'PX', ttlMillis)
  if old and old:byte() == DONE then set(key, old, 'PX', ttlMillis) end
elseif redis.call('GET', key) == value then
  redis.call('DEL', key)
end
return ''
