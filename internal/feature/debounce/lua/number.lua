-- Replies with a job's sequence number and delay. A burst does not end during a run, so that all
-- publishes until the end of that run give one later run.
-- @include record
-- @each
load(key, redis.call('GET', key))
local wait, maxWait = ...
wait, maxWait = tonumber(wait), tonumber(maxWait)
if maxWait > 0 and inBurst() then
  local left = first + maxWait - now()
  if left > 0 or running() then
    wait = math.min(wait, math.max(left, 0))
  else
    if older == 0 then older = newer end
    newer = latest
  end
end
issued, due = math.max(now(), issued + 1, latest + 1), math.max(due, now() + wait)
save()
return {decimal(issued), decimal(wait)}
