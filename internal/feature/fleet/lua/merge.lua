-- Restores the pairs of field and value that are newer than the stored ones. It replies with the
-- hash, and then with how many it has restored.
-- @include settings
local known, restored = {select(3, ...)}, 0
for i = 1, #known, 2 do
  local field, value = known[i], known[i + 1]
  local old = redis.call('HGET', key, field)
  if revisionOf(value) > revisionOf(old) and (old or not expired(value) and redis.call('HLEN', key) <= maxSettings) then
    write('HSET', key, field, value, 'revision', nextRevision(revisionOf(value)))
    restored = restored + 1
  end
end
local reply = redis.call('HGETALL', key)
reply[#reply + 1] = tostring(restored)
return reply
