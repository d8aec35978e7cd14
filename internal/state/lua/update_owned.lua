-- Sets a key that has one of its owner's two values. With a lifetime of 0 it deletes that key.
local leased, accepted, value, ttlMillis = ...
local stored = redis.call('GET', key)
if stored ~= leased and stored ~= accepted then return '' end
if ttlMillis == '0' then redis.call('DEL', key) else set(key, value, 'PX', ttlMillis) end
return ''
