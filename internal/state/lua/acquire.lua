-- Leases a free key, or renews the caller's lease. Otherwise it replies with the key's value.
local leaseMillis = shared()
-- @each
local leased = ...
if set(key, leased, 'NX', 'PX', leaseMillis) then return '' end
local value = redis.call('GET', key)
if value ~= leased then return value end
set(key, leased, 'PX', leaseMillis)
return ''
