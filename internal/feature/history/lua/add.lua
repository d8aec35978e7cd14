-- Adds a write once. After the named arguments come pairs of job type and tally.
--
-- It appends tallies to their fields, and sums a field only once it has doubled. Its time thus
-- follows the size of the write, not of the bucket. An empty pair ends the summed part.
-- @include buckets
-- @keys :writers
local resolutions, maxWriters, writersTTL, maxTypes, otherType, writer, sequence, age, total = ...
local types, writers, other = {select(10, ...)}, key .. ':writers', 'type:' .. otherType

local buckets = bucketsAt(now() - age, resolutions)
local last = redis.call('ZSCORE', writers, writer)
if lacksKeys() or last and tonumber(last) >= tonumber(sequence) then return '' end
-- These reads precede the mark of the write, so that a user who has lost the hash commands can repeat it.
for _, bucket in ipairs(buckets) do bucket.total = redis.call('HGET', bucket.key, 'total') end
if not last and redis.call('ZCARD', writers) >= tonumber(maxWriters) then
  redis.call('ZREM', writers, redis.call('ZRANGE', writers, 0, 0)[1])
end
write('ZADD', writers, sequence, writer)
redis.call('PEXPIRE', writers, writersTTL)

local function append(bucket, field, old, tally)
  local text = (old or '') .. tally
  if #text > 2 * (string.find(text, ',,', 1, true) or #tally) + 64 then
    text = fold(text, function(a, b) return a + b end) .. ','
  end
  write('HSET', bucket, field, text)
end

for _, bucket in ipairs(buckets) do
  append(bucket.key, 'total', bucket.total, total)
  for i = 1, #types, 2 do
    local field, tally = 'type:' .. types[i], types[i + 1]
    local old = redis.call('HGET', bucket.key, field)
    if not old and field ~= other then
      if tonumber(redis.call('HGET', bucket.key, 'types') or '0') < tonumber(maxTypes) then
        write('HINCRBY', bucket.key, 'types', 1)
      else
        field, old = other, redis.call('HGET', bucket.key, other)
      end
    end
    append(bucket.key, field, old, tally)
  end
  redis.call('PEXPIRE', bucket.key, bucket.ttl)
end
return ''
