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

local fields = {'total', 'types', other}
for i = 1, #types, 2 do fields[#fields + 1] = 'type:' .. types[i] end
-- These reads precede the mark of the write, so that a user who has lost the hash commands can repeat it.
for _, bucket in ipairs(buckets) do
  local values = redis.call('HMGET', bucket.key, unpack(fields))
  bucket.values = {}
  for i, field in ipairs(fields) do bucket.values[field] = values[i] end
end
if not last and redis.call('ZCARD', writers) >= tonumber(maxWriters) then
  redis.call('ZREM', writers, redis.call('ZRANGE', writers, 0, 0)[1])
end
write('ZADD', writers, sequence, writer)
redis.call('PEXPIRE', writers, writersTTL)

local function appended(old, tally)
  local text = (old or '') .. tally
  if #text > 2 * (string.find(text, ',,', 1, true) or #tally) + 64 then
    return fold(text, function(a, b) return a + b end) .. ','
  end
  return text
end

for _, bucket in ipairs(buckets) do
  local values, changes = bucket.values, {}
  local isFirstWrite = not values.total
  local function change(field, value)
    values[field] = value
    changes[#changes + 1] = field
    changes[#changes + 1] = value
  end
  change('total', appended(values.total, total))
  for i = 1, #types, 2 do
    local field, tally = 'type:' .. types[i], types[i + 1]
    if not values[field] and field ~= other then
      local named = tonumber(values.types or '0')
      if named < tonumber(maxTypes) then
        change('types', tostring(named + 1))
      else
        field = other
      end
    end
    change(field, appended(values[field], tally))
  end
  write('HSET', bucket.key, unpack(changes))
  -- Every write would set the same time of expiry.
  if isFirstWrite then redis.call('PEXPIRE', bucket.key, bucket.ttl) end
end
return ''
