-- Records what was published, and ends the leases that the owner still holds. A schedule that has
-- changed meanwhile is due at once, so that its next tick is computed again.
-- @include catalog
local shard, owner = ...
local outcomes, WIDTH = {select(3, ...)}, 6

local list, fields, scores, latest = {}, {}, {}, '0'
for at = 1, #outcomes, WIDTH do list[#list + 1] = outcomes[at] end
local texts = readAll(progress, list)
for i = 1, #list do
  local name, revision, position, last, due, failure = unpack(outcomes, WIDTH * (i - 1) + 1, WIDTH * i)
  local p = decode(texts[i])
  if p then
    p.position, p.last = later(p.position, position), later(p.last, last)
    latest = later(latest, p.position)
    if p.owner == owner then
      if p.revision == revision then p.failure = failure else due = millis() end
      p.owner = ''
      push(scores, due, name)
    end
    push(fields, name, encode(p))
  end
end
writeAll('HSET', progress, fields)
writeAll('ZADD', dueKey(shard), scores)
if #fields > 0 then noteTime(latest) end
reindex(shard)
return ''
