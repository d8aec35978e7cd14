-- Replies with the time and the first due records of a lane, and postpones them by a lease. The
-- records of a reply that is lost wait for that lease.
-- @include catalog
local lane, owner, leaseMillis, limit = ...
local list = redis.call('ZRANGE', dueKey(lane), '-inf', millis(), 'BYSCORE', 'LIMIT', 0, limit)
local reply, texts = records(list)
local fields, scores, expiry = {}, {}, millis(tonumber(leaseMillis))
for i, name in ipairs(list) do
  local p = decode(texts[i])
  if p then
    p.owner = owner
    push(fields, name, encode(p))
    push(scores, expiry, name)
  else
    redis.call('ZREM', dueKey(lane), name)
  end
end
writeAll('HSET', progress, fields)
writeAll('ZADD', dueKey(lane), scores)
if #scores > 0 then noteTime(millis()) end
reindex(lane)
return reply
