-- Replies with the index to continue at, and triples of index, field and value. It stops early to
-- stay short. It reads the backlog and one field, or without a field all of them.
local step, index, last, field = ...
index, last = tonumber(index), tonumber(last)
local replies, size = {''}, 0
while index <= last and size < 131072 do
  local name = string.format('%.0f', index)
  local bucket = key .. ':' .. step .. ':' .. name
  local fields
  if field == '' then
    fields = redis.call('HGETALL', bucket)
  else
    local values = redis.call('HMGET', bucket, field, 'backlog')
    fields = {field, values[1], 'backlog', values[2]}
  end
  for i = 1, #fields, 2 do
    if fields[i + 1] then
      local n = #replies
      replies[n + 1], replies[n + 2], replies[n + 3] = name, fields[i], fields[i + 1]
      size = size + 100 + #fields[i + 1]
    end
  end
  index = index + 1
end
replies[1] = string.format('%.0f', index)
return replies
