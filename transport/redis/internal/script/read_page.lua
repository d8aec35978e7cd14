-- Reads a page of a list, oldest first. The page ends early at a size limit.
-- KEYS: the list. ARGV: oldest entries to skip, maximum entries, maximum bytes.
local skip, count, room = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local page = {}
while #page < count do
  local step = math.min(count - #page, 32)
  local records = redis.call('LRANGE', KEYS[1], -skip - #page - step, -skip - #page - 1)
  for i = #records, 1, -1 do
    page[#page + 1], room = records[i], room - #records[i]
    if room <= 0 then return page end
  end
  if #records < step then break end
end
return page
