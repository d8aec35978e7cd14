-- Stores one setting, or replies "full".
-- @include settings
local field, value = select(3, ...)
local all = redis.call('HGETALL', key)
for i = 1, #all, 2 do
  if expired(all[i + 1]) then redis.call('HDEL', key, all[i]) end
end
local old = redis.call('HGET', key, field)
if not old and redis.call('HLEN', key) > maxSettings then return value == '0' and '' or 'full' end
local revision = nextRevision(revisionOf(old))
write('HSET', key, field, revision .. ' ' .. value, 'revision', revision)
return ''
