-- Replaces entries of the event stream. Redis cannot edit an entry, and deleting one would take the
-- events of other jobs from subscribers. So this writes the capped stream again, with the same ids.
--
-- KEYS: the stream. ARGV: the id, the expected value and the new value of each entry.
-- Returns 1, or 0 if an entry had another value and was left alone.
local stream, positions, complete = KEYS[1], {}, 1
for at = 1, #ARGV, 3 do positions[ARGV[at]] = at end

local entries = redis.call('XRANGE', stream, '-', '+')
redis.call('DEL', stream)
for _, entry in ipairs(entries) do
  local id, fields = entry[1], entry[2]
  local at = positions[id]
  if at and fields[2] == ARGV[at + 1] then
    fields[2] = ARGV[at + 2]
  elseif at then
    complete = 0
  end
  redis.call('XADD', stream, id, unpack(fields))
end
return complete
