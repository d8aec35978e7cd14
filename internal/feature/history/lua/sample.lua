-- Raises the backlog of the current buckets to a sample.
-- @include buckets
local resolutions, sample = ...
local buckets = bucketsAt(now(), resolutions)
if lacksKeys() then return '' end
for _, bucket in ipairs(buckets) do
  local old = redis.call('HGET', bucket.key, 'backlog') or ''
  local peak = fold(old .. sample, math.max)
  if peak ~= old then
    write('HSET', bucket.key, 'backlog', peak)
    redis.call('PEXPIRE', bucket.key, bucket.ttl)
  end
end
return ''
