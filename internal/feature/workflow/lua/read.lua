-- Replies with fields of a run. It stops early after 2 MiB.
local args, values, size = {...}, {}, 0
local hash = key .. ':run:' .. args[1]
for i = 2, #args do
  values[i - 1] = redis.call('HGET', hash, args[i]) or ''
  size = size + #values[i - 1]
  if size > 2097152 then break end
end
return values
