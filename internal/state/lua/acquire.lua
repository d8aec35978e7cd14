-- Leases a free key, or renews the caller's lease. Otherwise it replies with the key's value.
-- After a question mark it gives the same reply, but writes nothing.
local leaseMillis = shared()
local ONLY_READS = string.byte('?')
-- @each
local leased = ...
if leased:byte() == ONLY_READS then
  local value = redis.call('GET', key)
  return value ~= leased:sub(2) and value or ''
end
if set(key, leased, 'NX', 'PX', leaseMillis) then return '' end
local value = redis.call('GET', key)
if value ~= leased then return value end
set(key, leased, 'PX', leaseMillis)
return ''
