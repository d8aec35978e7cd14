-- Replies with the time and the first due records of a shard, and postpones them by a lease. The
-- records of a reply that is lost wait for that lease.
-- @include catalog
local shard, owner, leaseMillis, limit = ...
local due = redis.call('ZRANGE', dueKey(shard), '-inf', millis(), 'BYSCORE', 'LIMIT', 0, limit, 'WITHSCORES')
local list, dueTimes = {}, {}
for i = 1, #due / 2 do
  list[i], dueTimes[i] = due[2 * i - 1], string.format('%.0f', tonumber(due[2 * i]))
end
local reply, texts = records(list, dueTimes)
local fields, scores, expiry = {}, {}, millis(tonumber(leaseMillis))
for i, name in ipairs(list) do
  local p = decode(texts[i])
  if p then
    p.owner = owner
    push(fields, name, encode(p))
    push(scores, expiry, name)
  else
    redis.call('ZREM', dueKey(shard), name)
  end
end
writeAll('HSET', progress, fields)
writeAll('ZADD', dueKey(shard), scores)
if #scores > 0 then noteTime(millis()) end
reindex(shard)
return reply
