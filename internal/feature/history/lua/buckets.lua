-- The keys of a process start with history:{PROCESS}:
--
--   :STEP:INDEX  a bucket: a hash for the STEP seconds from STEP x INDEX on
--   :writers     a sorted set with the last sequence number of each writer
--   :sampled     when a host last claimed the backlog sample
--
-- A bucket has the fields "total", "backlog" and "type:NAME", and in "types" the number of its named
-- types. A value is a list of "POSITION:NUMBER,".

-- bucketsAt returns the unexpired buckets of a time, with their lifetimes in milliseconds.
-- resolutions is a list of "STEP/SPAN" in seconds.
local function bucketsAt(at, resolutions)
  local buckets = {}
  for step, span in resolutions:gmatch('(%d+)/(%d+)') do
    local index = math.floor(at / 1e6 / step)
    local ttl = math.floor(((index + 2) * step + span) * 1e3 - now() / 1e3)
    if ttl > 0 then
      buckets[#buckets + 1] = {key = declared(string.format('%s:%s:%.0f', key, step, index)), ttl = string.format('%.0f', ttl)}
    end
  end
  return buckets
end

-- fold combines the numbers that have the same position.
local function fold(text, combine)
  local values, parts = {}, {}
  for position, n in string.gmatch(text, '(%d+):(%d+)') do
    if not values[position] then parts[#parts + 1] = position end
    values[position] = combine(values[position] or 0, tonumber(n))
  end
  for i, position in ipairs(parts) do parts[i] = string.format('%s:%.0f,', position, values[position]) end
  return table.concat(parts)
end
