-- Extends the owner's leases of the schedules whose names follow the named arguments.
-- @include catalog
local shard, owner, leaseMillis = ...
local list, scores = {select(4, ...)}, {}
local texts, expiry = readAll(progress, list), millis(tonumber(leaseMillis))
for i, name in ipairs(list) do
  local p = decode(texts[i])
  if p and p.owner == owner then push(scores, expiry, name) end
end
writeAll('ZADD', dueKey(shard), scores)
if #scores > 0 then noteTime(millis()) end
return ''
